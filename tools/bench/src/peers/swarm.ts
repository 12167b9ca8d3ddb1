/**
 * Debian's docker in Swarm mode. Its routing mesh needs IPVS, which not every kernel has, so the client is attached to
 * an overlay network, and finds the instances by DNS.
 */
import { copyFileSync } from 'node:fs'
import { type Command, readInstalledBytes } from './machines.ts'
import { type Application, type System, serverArguments } from './system.ts'

const port = 8080
const network = 'bench'
const archive = '/var/tmp/image.tar'

/** A copy on each machine's own disk, because the pages of a shared file would lower its PSS. */
const programs = ['dockerd', 'docker', 'containerd', 'containerd-shim-runc-v2', 'runc']

export function createSwarm(): System {
  /** A service names the image by its ID, so that no machine asks a registry for it. */
  let image = ''
  const create = (application: Application, ...flags: readonly string[]): Command => ({
    words: [
      ...['docker', 'service', 'create', '--quiet', '--no-resolve-image', ...flags, ...serviceFlags(application)],
      ...[...checkFlags(application), image, ...commandOf(application)],
    ],
  })
  return {
    title: 'Swarm',
    settings: ['defaults', 'tuned'],
    hasCostlyChecks: true,
    findDownloads: async () => [],
    async start(machines) {
      const { lab, all, servers, worker, sh } = machines
      const [first, ...others] = servers
      const enable = `touch $(which ${programs.join(' ')})
        systemctl unmask docker.service docker.socket containerd.service; systemctl start docker`
      await Promise.all(all.map((machine) => sh(machine, enable)))
      image = await sh(
        first,
        `mkdir -p image/bin image/var; cp /bin/busybox image/bin; ln -s busybox image/bin/sh; cp -r /var/www image/var
        tar -C image -c . | docker import -`,
      )
      await sh(first, `docker save --output ${archive} ${image}; docker swarm init --advertise-addr ${first.address}`)
      for (const machine of [...others, worker]) {
        copyFileSync(lab.pathInto(first.name, archive), lab.pathInto(machine.name, archive))
        const token = await sh(first, `docker swarm join-token --quiet ${machine === worker ? 'worker' : 'manager'}`)
        await sh(machine, `docker load --input ${archive}; docker swarm join --token ${token} ${first.address}:2377`)
      }
      return {
        version: await sh(first, `docker version --format '{{.Server.Version}}'`),
        installedBytes: await readInstalledBytes(machines, ['docker.io', 'containerd', 'runc']),
      }
    },
    async isHealthy({ all, servers: [first], sh }) {
      const nodes = await sh(first, `docker node ls --format '{{.Status}}:{{.ManagerStatus}}'`)
      return nodes.match(/^Ready:(Leader|Reachable|)$/gm)?.length === all.length
    },
    async findLeaders({ servers, sh }) {
      const nodes = await sh(servers[0], `docker node ls --format '{{.Hostname}}:{{.ManagerStatus}}'`)
      return servers.filter(({ hostname }) => nodes.split('\n').includes(`${hostname}:Leader`))
    },
    async placeClient({ servers: [first], worker, sh }) {
      await sh(first, `docker network create --driver overlay --attachable ${network}`)
      // docker forwards the name of a service without instances. This upstream server refuses it at once.
      const run = `docker run --detach --network ${network} --dns 127.0.0.1 ${image} /bin/busybox sleep 1d`
      return Number(await sh(worker, `docker inspect --format '{{.State.Pid}}' "$(${run})"`))
    },
    async findInstances(client, name) {
      const { answers = [] } = await client.resolve('127.0.0.11', 'A', `tasks.${name}`)
      return answers.flatMap((record) => (record.type === 'A' ? [{ host: record.data, port }] : []))
    },
    daemon: 'docker.service',
    listMachines: { words: ['docker', 'node', 'ls'] },
    write: (value) => ({ words: ['docker', 'node', 'update', '--label-add', `probe=${value}`, 'node4'] }),
    submit: (application) => create(application, '--detach'),
    deploy: (application) => create(application),
    update: (application) => ({
      words: [
        ...['docker', 'service', 'update', '--quiet', '--no-resolve-image', ...checkFlags(application)],
        ...['--args', commandOf(application).join(' '), application.name],
      ],
    }),
    remove: (name) => ({ words: ['docker', 'service', 'rm', name] }),
  }
}

const commandOf = ({ version }: Application): readonly string[] => [
  '/bin/busybox',
  ...serverArguments(version, String(port)),
]

/** docker's default: a container is unhealthy after three failed checks that follow its start period. */
const healthRetries = 3

const checkFlags = ({ healthCheck }: Application): readonly string[] =>
  healthCheck === undefined
    ? []
    : [
        `--health-cmd=/bin/busybox wget -q -O /dev/null http://127.0.0.1:${port}/`,
        `--health-interval=${healthCheck.intervalSeconds}s`,
        `--health-start-period=${healthCheck.deadlineSeconds - healthRetries * healthCheck.intervalSeconds}s`,
      ]

const serviceFlags = ({ name, instances, settings }: Application): readonly string[] => [
  `--name=${name}`,
  `--replicas=${instances}`,
  `--network=${network}`,
  '--endpoint-mode=dnsrr',
  // As PID 1, httpd ignores SIGTERM, and each stop would wait for ten seconds.
  '--stop-signal=SIGKILL',
  '--update-failure-action=rollback',
  ...(settings === 'tuned' ? ['--update-order=start-first', '--rollback-order=start-first'] : []),
]
