/**
 * Machines on which units run containers: with Debian's docker, or with podman under the name docker. The root file
 * system has both; the bind mounts defined here select one.
 */
import { basename } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { hostAddress, type LabNames, type MachineIdentity, storeUrl } from '../names.ts'
import type { BindMount, ContainerEngine } from '../state.ts'

export const containerEngines: readonly ContainerEngine[] = ['docker', 'podman']

/** Extra Debian packages for machines that run containers. busybox is the base of the lab's images. */
export const containerPackages = [
  'docker.io',
  'podman',
  'runc',
  'iptables',
  'netavark',
  'aardvark-dns',
  'catatonit',
  'curl',
  'busybox-static',
  'sudo',
]

/** podman's own units are masked, because only its binary is used. */
export const containerMaskedUnits = [
  'podman.service',
  'podman.socket',
  'podman-restart.service',
  'podman-auto-update.service',
  'podman-auto-update.timer',
]

/** Lets systemd-nspawn allow the system calls that containers need for key rings and cgroup device filters. */
export const containerArguments: readonly string[] = ['--system-call-filter=bpf add_key keyctl']

/** The address of the lab's image registry, which stands in for both Docker Hub and quay.io. */
export const registryAddress = hostAddress
export const registryPort = 80

/** Writes a file to bind-mount into the machine, and returns its path on the host. */
export type BindFileWriter = (name: string, text: string, mode?: number) => string

/**
 * The bind mounts that set up a machine's container engine.
 *
 * @param examples the folder with the example units, on the host
 */
export function engineBinds(
  engine: ContainerEngine,
  names: LabNames,
  { name, address }: MachineIdentity,
  write: BindFileWriter,
  examples: string,
): readonly BindMount[] {
  const bound = fileBinder(write)
  write('units/etcd2.socket', storeSocket)
  write('units/etcd2.service', storeProxy)
  const hosts = `127.0.0.1 localhost\n${registryAddress} quay.io\n`
  return [
    bound('/etc/hosts', hosts),
    bound('/etc/environment', `COREOS_PUBLIC_IPV4=${address}\nCOREOS_PRIVATE_IPV4=${address}\n`),
    bound('/usr/bin/etcdctl', '#!/bin/sh\nexec /usr/local/bin/node /opt/cluster/etcdctl.cjs "$@"\n', 0o755),
    ...stockEngineBinds([engine], names, name, write),
    ...(engine === 'docker'
      ? []
      : [
          { from: `${examples}/containers/docker-on-podman`, to: '/usr/bin/docker' },
          bound('/usr/lib/systemd/system/docker.service', podmanService),
        ]),
  ]
}

/** What Debian's docker and podman need to run inside a machine of the lab, and to find the lab's registry. */
export function stockEngineBinds(
  engines: readonly ContainerEngine[],
  names: LabNames,
  machine: string,
  write: BindFileWriter,
): readonly BindMount[] {
  const bound = fileBinder(write)
  const docker = engines.includes('docker')
    ? [
        storageBind(names, machine, '/var/lib/docker'),
        bound('/etc/docker/daemon.json', JSON.stringify(dockerSettings)),
        bound('/usr/local/bin/runc-here', runcHere, 0o755),
      ]
    : // An empty file masks a unit. docker.service requires this socket, so docker does not start.
      [bound('/usr/lib/systemd/system/docker.socket', ''), bound('/usr/lib/systemd/system/containerd.service', '')]
  if (!engines.includes('podman')) return docker
  return [
    ...docker,
    storageBind(names, machine, '/var/lib/containers'),
    bound('/etc/containers/registries.conf.d/lab.conf', podmanRegistries),
    bound('/etc/containers/containers.conf', podmanSettings),
  ]
}

const fileBinder =
  (write: BindFileWriter) =>
  (to: string, text: string, mode?: number): BindMount => ({
    from: write(`engine/${to.replaceAll('/', '_')}`, text, mode),
    to,
  })

/** Container storage is on the host, because the machine's root is an overlayfs and neither engine can nest one. */
export function storageBind(names: LabNames, machine: string, to: string): BindMount {
  const from = `${names.runtimeFolder}/${machine}/${basename(to)}`
  ensureDirectory(from)
  return { from, to, writable: true }
}

/** Units that a machine starts at boot for its containers. */
export const engineBootUnits = ['etcd2.socket']

/** CoreOS-era units expect the store on localhost, at either port. */
const storeSocket = `[Unit]
Description=The store's ports on this machine

[Socket]
ListenStream=127.0.0.1:2379
ListenStream=127.0.0.1:4001
`

const storeProxy = `[Unit]
Description=The store, as units of CoreOS know it

[Service]
ExecStart=/lib/systemd/systemd-socket-proxyd ${storeUrl.replace('http://', '')}
`

const dockerSettings = {
  'registry-mirrors': [`http://${registryAddress}`],
  'insecure-registries': [registryAddress, 'quay.io'],
  runtimes: { 'runc-here': { path: '/usr/local/bin/runc-here' } },
  'default-runtime': 'runc-here',
}

/**
 * A runc wrapper that drops CAP_SYS_RESOURCE (bit 24) if the machine lacks it, as when the host is itself a container.
 * docker requests every capability for a privileged container, and runc fails if one is unavailable.
 */
const runcHere = `#!/bin/bash
bounds=$(sed -n 's/^CapBnd:[[:space:]]*/0x/p' /proc/self/status)
bundle=$(sed -n 's/.*--bundle \\([^ ]*\\).*/\\1/p' <<< "$*")
if [ -n "$bundle" ] && (( (bounds >> 24 & 1) == 0 )); then sed -i 's/"CAP_SYS_RESOURCE",//g' "$bundle/config.json"; fi
exec /usr/sbin/runc "$@"
`

const podmanRegistries = `unqualified-search-registries = ["docker.io"]
${['docker.io', 'quay.io']
  .map((prefix) => `[[registry]]\nprefix = "${prefix}"\nlocation = "${registryAddress}"\ninsecure = true\n`)
  .join('')}`

/** A machine of the lab has no cgroup controllers of its own, so resource limits cannot be set. */
const podmanSettings = `[containers]
pids_limit = 0
log_driver = "k8s-file"
[engine]
runtime = "runc"
events_logger = "file"
`

/** A docker.service backed by podman. Units require that service, and some use its API. */
const podmanService = `[Unit]
Description=podman, as docker's daemon

[Service]
ExecStart=/usr/bin/podman system service --time=0
`
