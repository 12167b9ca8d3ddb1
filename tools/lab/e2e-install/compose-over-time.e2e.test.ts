/**
 * Four stacks of real programs, each under Docker Compose and in the cluster, on one machine. A client must get the same
 * answers from both after each event of a project's life. Every proxy resolves its backends only once, at its start.
 */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: variables of Compose files
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { installCompose, storeServerImage, writeProject } from './compose-lab.ts'
import { openDataCluster, resticEnvironment } from './data-lab.ts'
import type { GuideLab } from './guide.ts'

const server = { image: 'servers', restart: 'always', 'x-fleet': { MinReadySec: 1, DrainSec: 0 } }
const withData = { volumes: ['data:/data'], 'x-fleet': { ...server['x-fleet'], Backup: 'daily' } }
const page = 'mkdir -p /www; echo $$VERSION $$(hostname) > /www/index.html; httpd -p 8000 -h /www'
const serve = `trap 'exit 0' TERM; ${page}; sleep infinity & wait`
const application = { ...server, command: ['sh', '-c', serve], environment: ['VERSION'] }

const proxy = (command: string) => ({ ...server, command, ports: ['${PORT}:80'], volumes: ['./conf:/conf:ro'] })
const nginx = proxy('nginx -e stderr -c /conf/nginx.conf')
const nginxConf = (location: string) => ({
  'conf/nginx.conf': `daemon off; user root; pid /tmp/pid; events {}
    http { access_log off; server { listen 80; location / { ${location} } } }`,
})
const shared = { default: { external: true, name: 'site_default' } }

/** In the order in which they are deployed. */
const projects: Readonly<Record<string, { services: object; files?: Record<string, string>; networks?: object }>> = {
  front: {
    services: { proxy: { ...nginx, depends_on: ['web'] }, web: { ...application, ...withData } },
    files: nginxConf('proxy_pass http://web:8000;'),
  },
  php: {
    services: {
      proxy: { ...nginx, depends_on: ['web'] },
      web: {
        ...application,
        ...withData,
        command: 'php-fpm -n -F -R -y /conf/fpm.conf',
        volumes: [...withData.volumes, './conf:/conf:ro'],
      },
    },
    files: {
      ...nginxConf(
        'fastcgi_pass web:9000; fastcgi_param SCRIPT_FILENAME /conf/index.php; fastcgi_param REQUEST_METHOD GET;',
      ),
      'conf/fpm.conf':
        '[global]\nerror_log=/tmp/log\n[www]\nuser=root\nlisten=9000\npm=static\npm.max_children=1\nclear_env=no\n',
      'conf/index.php': '<?php echo getenv("VERSION"), " ", gethostname(), "\\n";',
    },
  },
  pool: {
    services: {
      proxy: { ...proxy('haproxy -W -db -f /conf/haproxy.cfg'), stop_signal: 'SIGUSR1', depends_on: ['web'] },
      web: { ...application, deploy: { replicas: 2 } },
      store: { ...application, ...withData },
    },
    files: {
      'conf/haproxy.cfg': `defaults\n mode http\n maxconn 100\n timeout connect 1s\n timeout client 5s\n timeout server 5s
listen web\n bind :80\n balance roundrobin\n server one pool-web-1:8000\n server two pool-web-2:8000\n`,
    },
  },
  site: { services: { web: { ...application, ...withData } } },
  edge: { services: { proxy: nginx }, files: nginxConf('proxy_pass http://web:8000;'), networks: shared },
}
const backends = ['front', 'php', 'pool', 'site']
const firstPorts = { docker: 8100, podman: 8200 }
type Engine = keyof typeof firstPorts
const engines = ['docker', 'podman'] as const

let cluster: GuideLab
const sh = (script: string): Promise<string> => cluster.sh('m1', `cd /home; { ${script}\n} 2>&1`)
const forEach = (names: readonly string[], script: string) => sh(`for name in ${names.join(' ')}; do ${script}; done`)

async function deploy(version: string): Promise<void> {
  for (const [at, [name, { files, ...keys }]] of Object.entries(projects).entries()) {
    const compose = JSON.stringify({ name, ...keys, volumes: { data: {} } }, undefined, 2)
    for (const engine of engines) {
      const env = `VERSION=${version}\nPORT=${firstPorts[engine] + at}\n`
      await writeProject(cluster, `${engine}/${name}`, { ...files, 'compose.yaml': compose, '.env': env })
    }
    await sh(`(cd docker/${name}; docker compose up --detach); fleetctl apply --yes podman/${name}/`)
  }
}

/** For each proxy, the versions in four answers, and the number of backends that gave them. */
async function observe(engine: Engine) {
  const views: Record<string, string> = {}
  for (const [at, name] of Object.keys(projects).entries()) {
    if (name === 'site') continue
    const get = `curl -sf --max-time 3 172.30.0.11:${firstPorts[engine] + at} || { echo failed; break; }`
    const answers = new Set((await forEach(['1', '2', '3', '4'], get)).trim().split('\n'))
    views[name] = `${[...new Set(Array.from(answers, (answer) => answer.split(' ')[0]))]} from ${answers.size}`
  }
  return views
}

/** A proxy with a stale address never recovers, so waiting hides no difference. */
async function expectEqualViews(version: string): Promise<void> {
  const expected = Object.fromEntries(
    ['front', 'php', 'pool', 'edge'].map((name) => [name, `${version} from ${name === 'pool' ? 2 : 1}`]),
  )
  for (const engine of engines)
    await until(() => observe(engine), {
      what: `the answers of ${version} under ${engine}`,
      is: (views) => JSON.stringify(views) === JSON.stringify(expected),
    })
}

const containers = ['front-web-1', 'php-web-1', 'pool-web-1', 'pool-web-2', 'site-web-1']
const addressesOf = (names: readonly string[]) =>
  sh(
    `podman inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}} {{.MacAddress}}{{end}}' ${names.join(' ')}`,
  )
/** With the MAC addresses of the bridges, and whether each is fixed (3). */
const addresses = async () =>
  `${await addressesOf(containers)}${await sh('cat /sys/class/net/podman*/addr{ess,_assign_type}')}`
let first: string

beforeAll(async () => {
  cluster = await openDataCluster(['nginx', 'haproxy', 'php-fpm'], 'both', { members: 1, agents: 0 })
  await installCompose(cluster)
  await storeServerImage(cluster)
  await sh(readMarkedBlocks('coming-from/compose.md').get('compose:firewall') ?? 'false')
  for (const name of backends)
    await sh(`printf '${resticEnvironment(name)}' | fleetctl secret set --yes ${name}/restic.env`)
}, 900_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())

// Each test continues the previous one.

it('answers after the first deployment, whose backup has restarted the backends', { timeout: 900_000 }, async () => {
  await deploy('one')
  await expectEqualViews('one')
  first = await addresses()
  expect(first).toMatch(/(?:\n3){4}\n$/)
})

it('answers with the new version after an update', { timeout: 900_000 }, async () => {
  await deploy('two')
  await expectEqualViews('two')
  expect(await addresses()).toBe(first)
})

it('answers after the backends were killed', async () => {
  // One at a time, or Docker might swap the addresses of the replicas with that of another service.
  for (const name of containers)
    for (const engine of engines) {
      const pidOf = () => sh(`${engine} inspect --format {{.State.Pid}} ${name} || echo 0`)
      const pid = await pidOf()
      await sh(`kill -9 ${pid}`)
      await until(pidOf, { what: `the next run of ${name}`, is: (now) => now !== pid && /^[1-9]\d*\n$/.test(now) })
    }
  await expectEqualViews('two')
  expect(await addresses()).toBe(first)
})

it('answers after a restart of the backends, and of a whole project', async () => {
  await forEach(containers, 'docker restart $name')
  await sh('fleetctl restart --yes front-web php-web pool-web@ site-web')
  await expectEqualViews('two')
  expect(await sh('fleetctl restart --yes front/')).toMatch(/front-web.*restarted.*front-proxy.*restarted/s)
  await expectEqualViews('two')
  expect(await addresses()).toBe(first)
})

it('answers after a backup, which under Docker is a stop and a start', async () => {
  const owners = ['front-web', 'php-web', 'pool-store', 'site-web']
  await forEach(owners, 'docker stop $name-1; docker start $name-1; fleetctl data backup $name')
  await expectEqualViews('two')
  expect(await addresses()).toBe(first)
})

it('runs a task beside a service, on an address of its own', async () => {
  const own = await sh('fleetctl run front-web -- hostname -i < /dev/null')
  expect([own, first.includes(`${own.trim()} `)]).toEqual([expect.stringMatching(/^10\./), false])
})

it('keeps the addresses of a container and a pod in a folder of Quadlet files', async () => {
  const container = `[Container]\nImage=docker.io/library/servers\nExec=sh -c "trap 'exit 0' TERM; sleep infinity & wait"`
  await writeProject(cluster, 'folder', {
    'back.network': '[Network]\n',
    'single.container': `${container}\nNetwork=back.network\n[X-Fleet]\nMinReadySec=1\n`,
    'group.pod': '[Pod]\nNetwork=back.network\n',
    'member.container': `${container}\nPod=group.pod\n[X-Fleet]\nMinReadySec=1\n`,
  })
  await sh('fleetctl apply --yes folder/')
  const read = () => addressesOf(['systemd-single', 'systemd-group-infra'])
  const before = await read()
  await sh('systemctl restart single group-pod')
  expect([await read(), before]).toEqual([before, expect.stringMatching(/^(?:10\.\S+ \S+\n){2}$/)])
  await sh('fleetctl destroy --yes folder/')
})

it('answers after a reboot', async () => {
  await cluster.lab.reboot('m1')
  await expectEqualViews('two')
})
