/**
 * Stub images for the lab's registry. Each has busybox from the root file system, and a short shell script in place of
 * the real program, such as nginx. They take the same command as the real ones and listen on the same ports.
 */
import { chmodSync, copyFileSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { runOrThrow } from '../command.ts'
import { hostAddress } from '../names.ts'
import { type ImageConfig, type Layer, storeImage, storeLayer } from './image.ts'

type Image = {
  /** The path of the stub program in the image, and its shell script. */
  readonly program?: readonly [path: string, script: string]
  readonly config: ImageConfig
  readonly withCurl?: boolean
}

/** A web server at port 80 whose page says which container it is. */
const webServer = (page: string): string => `mkdir -p /www
echo "${page}" > /www/index.html
trap 'exit 0' TERM INT
httpd -f -p 80 -h /www & wait`

/** A database stub: it listens on the port and sends a greeting to each client. */
const greeter = (port: number, greeting: string): string => `trap 'exit 0' TERM INT
nc -ll -p ${port} -e /bin/echo '${greeting}' &
wait`

/** Where the lab's load balancer listens, if a scenario starts one. */
export const balancerPort = 8080

/** Registers this container with a load balancer, using AWS SigV4-signed requests as Amazon's ELB requires. */
const presence = `trap 'exit 0' TERM INT
while true; do
  curl --silent --show-error --fail --aws-sigv4 "aws:amz:$AWS_REGION:elasticloadbalancing" \\
    --user "$AWS_ACCESS_KEY:$AWS_SECRET_KEY" --data "LoadBalancerName=$ELB_NAME&InstanceId=$HOSTNAME" \\
    http://${hostAddress}:${balancerPort}/
  sleep 2 & wait $!
done`

const images: Readonly<Record<string, Image>> = {
  'library/busybox': { config: { Cmd: ['sh'] } },
  'library/nginx': {
    program: ['usr/sbin/nginx', webServer('nginx in $HOSTNAME')],
    config: { Cmd: ['nginx', '-g', 'daemon off;'], ExposedPorts: { '80/tcp': {} } },
  },
  'coreos/apache': {
    program: ['usr/sbin/apache2ctl', webServer('apache in $HOSTNAME')],
    config: { ExposedPorts: { '80/tcp': {} } },
  },
  'library/mysql': {
    program: ['usr/sbin/mysqld', greeter(3306, 'mysql')],
    config: { Cmd: ['mysqld'], ExposedPorts: { '3306/tcp': {} } },
  },
  'library/wordpress': {
    program: ['usr/sbin/apache2-foreground', webServer('wordpress on mysql at $MYSQL_PORT_3306_TCP_ADDR')],
    config: { Cmd: ['apache2-foreground'], ExposedPorts: { '80/tcp': {} } },
  },
  'library/redis': {
    program: ['usr/bin/redis-server', greeter(6379, '+PONG')],
    config: { Cmd: ['redis-server'], ExposedPorts: { '6379/tcp': {} } },
  },
  'library/memcached': {
    program: ['usr/bin/memcached', greeter(11211, 'VERSION 1')],
    config: { Cmd: ['memcached'], ExposedPorts: { '11211/tcp': {} } },
  },
  'datadog/docker-dd-agent': {
    program: ['usr/bin/agent', `trap 'exit 0' TERM INT\n: "\${API_KEY?}"\nsleep infinity & wait`],
    config: { Cmd: ['agent'] },
  },
  'coreos/elb-presence': { program: ['usr/bin/presence', presence], config: { Cmd: ['presence'] }, withCurl: true },
}

/** Fills the folder that the registry serves. Takes about a second. */
export async function makeImages(store: string, root: string): Promise<void> {
  ensureDirectory(store)
  const folder = mkdtempSync(`${tmpdir()}/cluster-lab-images-`)
  const layerOf = (name: string): Layer => storeLayer(store, `${folder}/${name}`)
  const copyFromRoot = (layer: string, path: string): void => {
    ensureDirectory(dirname(`${folder}/${layer}${path}`))
    copyFileSync(`${root}${path}`, `${folder}/${layer}${path}`)
  }
  try {
    copyFromRoot('busybox', '/bin/busybox')
    ensureDirectory(`${folder}/busybox/tmp`)
    const applets = await runOrThrow(`${root}/bin/busybox`, ['--list'])
    for (const applet of applets.trim().split('\n')) {
      if (applet !== 'busybox') symlinkSync('busybox', `${folder}/busybox/bin/${applet}`)
    }
    const libraries = await runOrThrow('chroot', [root, '/usr/bin/ldd', '/usr/bin/curl'])
    for (const [path] of libraries.matchAll(/\/\S+/g)) copyFromRoot('curl', path)
    copyFromRoot('curl', '/usr/bin/curl')
    const [busybox, curl] = [layerOf('busybox'), layerOf('curl')]
    for (const [name, { program, config, withCurl }] of Object.entries(images)) {
      const layers = withCurl === true ? [busybox, curl] : [busybox]
      if (program !== undefined) {
        const [path, script] = program
        const file = `${folder}/${encodeURIComponent(name)}/${path}`
        ensureDirectory(dirname(file))
        writeFileSync(file, `#!/bin/sh\n${script}\n`)
        chmodSync(file, 0o755)
        layers.push(layerOf(encodeURIComponent(name)))
      }
      storeImage(store, name, layers, { ...config, Env: ['PATH=/usr/sbin:/usr/bin:/bin'] })
    }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
