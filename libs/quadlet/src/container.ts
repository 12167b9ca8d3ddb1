/** `.container` → `podman run`. Rules: docs/rules/quadlet.md §2, §4. */
import { containerName } from './names.ts'
import { absolutePath, image, mount, networks, reference, volumes } from './references.ts'
import { argumentsOf, logOptions, podmanArgs, type Row, row, rows, unitType, userNamespace } from './rows.ts'
import {
  add,
  addDefault,
  hasKey,
  isTrue,
  lastArgs,
  lastValue,
  lines,
  podman,
  refuse,
  serviceValue,
  setServiceValue,
  type Unit,
  warn,
  words,
} from './unit.ts'

/** In the order of podman's arguments. */
const table: readonly Row[] = [
  ...logOptions,
  { keys: ['CgroupsMode'], words: cgroupsMode },
  row('text', 'Entrypoint', '--entrypoint='),
  ...rows(
    'one',
    'HostName:--hostname IP IP6 Memory PidsLimit Pull Retry RetryDelay ShmSize StopSignal StopTimeout Timezone:--tz WorkingDir:--workdir',
  ),
  ...rows('lines', 'AddHost DNS DNSOption DNSSearch GroupAdd NetworkAlias Tmpfs Ulimit'),
  ...rows('yes', 'EnvironmentHost:--env-host HttpProxy ReadOnlyTmpfs RunInit:--init'),
  networks,
  { keys: ['Notify'], words: notify },
  row('if-yes', 'NoNewPrivileges', '--security-opt=no-new-privileges'),
  row('if-yes', 'SecurityLabelDisable', '--security-opt label=disable'),
  row('if-yes', 'SecurityLabelNested', '--security-opt label=nested'),
  row('one', 'SecurityLabelType', '--security-opt label=type:'),
  row('one', 'SecurityLabelFileType', '--security-opt label=filetype:'),
  row('one', 'SecurityLabelLevel', '--security-opt label=level:'),
  row('one', 'AppArmor', '--security-opt apparmor='),
  { keys: ['AddDevice'], words: devices },
  row('one', 'SeccompProfile', '--security-opt seccomp='),
  row('words', 'DropCapability', '--cap-drop', (_unit, name) => name.toLowerCase()),
  row('words', 'AddCapability', '--cap-add', (_unit, name) => name.toLowerCase()),
  row('words', 'Sysctl', '--sysctl'),
  row('yes', 'ReadOnly', '--read-only'),
  {
    keys: ['VolatileTmp'],
    words: (unit) =>
      isTrue(unit, 'VolatileTmp') && !isTrue(unit, 'ReadOnly') ? ['--tmpfs', '/tmp:rw,size=512M,mode=1777'] : [],
  },
  { keys: ['User', 'Group'], words: user },
  userNamespace,
  volumes,
  row('one', 'AutoUpdate', '--label io.containers.autoupdate='),
  { keys: ['ExposeHostPort'], words: exposedPorts },
  row('lines', 'PublishPort', '--publish'),
  ...rows('pairs', 'Annotation Environment:--env Label'),
  row('args', 'Mask', '--security-opt mask='),
  row('args', 'Unmask', '--security-opt unmask='),
  row('args', 'EnvironmentFile', '--env-file', absolutePath),
  row('args', 'Secret', '--secret'),
  row('args', 'Mount', '--mount', mount),
  ...rows(
    'one',
    'HealthCmd HealthInterval HealthOnFailure HealthLogDestination HealthMaxLogCount HealthMaxLogSize HealthRetries HealthStartPeriod HealthTimeout HealthStartupCmd HealthStartupInterval HealthStartupRetries HealthStartupSuccess HealthStartupTimeout',
  ),
  { keys: ['Pod', 'StartWithPod'], words: pod },
  podmanArgs,
]

export const container = unitType({
  section: 'Container',
  suffix: '',
  table,
  further: 'ContainerName Exec Image ReloadCmd ReloadSignal Rootfs',
  resource: containerName,
  write,
})

function write(unit: Unit): void {
  const name = containerName(unit)
  const source = imageOrRootfs(unit)
  checkKillMode(unit)
  add(unit, 'Service', 'Environment', 'PODMAN_SYSTEMD_UNIT=%n')
  addDefault(unit, 'KillMode', 'mixed')
  const remove = podman(unit, ['rm', '-v', '-f', '-i', name])
  add(unit, 'Service', 'ExecStop', remove)
  add(unit, 'Service', 'ExecStopPost', `-${remove}`)
  addReload(unit, name)
  add(unit, 'Service', 'Delegate', 'yes')
  addNotifyType(unit)
  addDefault(unit, 'SyslogIdentifier', '%N')
  const options = argumentsOf(unit, table)
  const command = ['run', '--name', name, '--replace', '--rm', ...options, ...source, ...lastArgs(unit, 'Exec')]
  add(unit, 'Service', 'ExecStart', podman(unit, command))
}

function imageOrRootfs(unit: Unit): readonly string[] {
  const rootfs = lastValue(unit, 'Rootfs')
  const name = image(unit)
  const hasImage = lastValue(unit, 'Image') !== ''
  if (!hasImage && rootfs === '') {
    const remedy = 'add the image, such as Image=docker.io/library/nginx'
    refuse(unit, 'missing-key', 'Image', '[Container] has no Image=', remedy)
  }
  if (hasImage && rootfs !== '') refuseBoth(unit, 'Image', 'Rootfs')
  return rootfs === '' ? [name] : ['--rootfs', rootfs]
}

const refuseBoth = (unit: Unit, one: string, other: string): void =>
  refuse(unit, 'conflicting-keys', other, `${one}= and ${other}= exclude each other`, 'keep one of them')

/** Refuses a `KillMode=` that would leave the container's processes behind. */
export function checkKillMode(unit: Unit): void {
  const mode = serviceValue(unit, 'KillMode')
  if (['', 'mixed', 'control-group'].includes(mode)) return
  const message = `KillMode=${mode} leaves containers behind`
  refuse(unit, 'bad-value', 'KillMode', message, 'write KillMode=mixed, or remove it')
}

export function addNotifyType(unit: Unit): void {
  const type = serviceValue(unit, 'Type')
  if (type === 'oneshot') return
  if (type !== '' && type !== 'notify')
    refuse(unit, 'bad-value', 'Type', `podman cannot run as Type=${type}`, 'remove the line, or write Type=oneshot')
  setServiceValue(unit, 'Type', 'notify')
  setServiceValue(unit, 'NotifyAccess', 'all')
}

function addReload(unit: Unit, name: string): void {
  const command = lastArgs(unit, 'ReloadCmd')
  const signal = lastValue(unit, 'ReloadSignal')
  if (command.length > 0 && signal !== '') refuseBoth(unit, 'ReloadCmd', 'ReloadSignal')
  if (command.length > 0) add(unit, 'Service', 'ExecReload', podman(unit, ['exec', name, ...command]))
  else if (signal !== '') add(unit, 'Service', 'ExecReload', podman(unit, ['kill', '--signal', signal, name]))
}

function cgroupsMode(unit: Unit): readonly string[] {
  const mode = lastValue(unit, 'CgroupsMode')
  return mode === '' ? ['--cgroups=split'] : ['--cgroups', mode]
}

function notify(unit: Unit): readonly string[] {
  if (serviceValue(unit, 'Type') === 'oneshot') return []
  if (lastValue(unit, 'Notify') === 'healthy' && unit.options.oldestPodman === '4.3') {
    // podman 4.3 has no `--sdnotify=healthy`, so the service polls the health check itself.
    const check = podman(unit, ['healthcheck', 'run', containerName(unit)])
    const wait = 'until "$$@"; do [ $$? = 1 ] || exit 1; sleep 1; done'
    add(unit, 'Service', 'ExecStartPost', `/bin/sh -c '${wait}' sh ${check}`)
    return ['--sdnotify=conmon', '-d']
  }
  const by = lastValue(unit, 'Notify') === 'healthy' ? 'healthy' : isTrue(unit, 'Notify') ? 'container' : 'conmon'
  return [`--sdnotify=${by}`, '-d']
}

function devices(unit: Unit): readonly string[] {
  return words(unit, 'AddDevice').flatMap((device) => {
    if (!device.startsWith('-')) return ['--device', device]
    const [path = ''] = device.slice(1).split(':', 1)
    if (unit.options.hasDevice?.(path) === true) return ['--device', device.slice(1)]
    const message = `${path} is left out: whether a machine has it is not known here`
    const remedy = `write AddDevice=${device.slice(1)} and choose machines that have it`
    warn(unit, 'left-out-device', 'AddDevice', message, remedy)
    return []
  })
}

function user(unit: Unit): readonly string[] {
  const [name, group] = [lastValue(unit, 'User'), lastValue(unit, 'Group')]
  if (name !== '') return ['--user', group === '' ? name : `${name}:${group}`]
  if (group !== '') refuse(unit, 'missing-key', 'Group', 'Group= needs User=', 'add User=')
  return []
}

function exposedPorts(unit: Unit): readonly string[] {
  return lines(unit.own, 'ExposeHostPort').flatMap((line) => {
    const port = line.value.trim()
    if (!/^\d+(?:-\d+)?(?:\/(?:tcp|udp))?$/.test(port))
      refuse(unit, 'bad-value', line, `ExposeHostPort=${port} is no port`, 'write a number or range: 80, 2000-3000/udp')
    return ['--expose', port]
  })
}

function pod(unit: Unit): readonly string[] {
  const name = lastValue(unit, 'Pod')
  if (name === '') return []
  if (!name.endsWith('.pod')) {
    refuse(unit, 'bad-value', 'Pod', `${name} is no .pod file`, 'name the file of the pod, such as Pod=web.pod')
    return []
  }
  const found = reference(unit, 'Pod', name, 'BindsTo')
  return found === undefined ? [] : ['--pod', found.type.resource(found)]
}

/** Whether the pod starts the container with it. */
export const startsWithPod = (unit: Unit): boolean => !hasKey(unit, 'StartWithPod') || isTrue(unit, 'StartWithPod')
