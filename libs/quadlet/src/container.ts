/** `.container` → `podman run`. Rules: docs/rules/quadlet.md §2, §4. */
import { containerName } from './names.ts'
import { absolutePath, image, mount, networks, reference, volumes } from './references.ts'
import { argumentsOf, logOptions, podmanArgs, type Row, row, rows, unitType, userNamespace } from './rows.ts'
import {
  add,
  addDefault,
  args,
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
  {
    keys: ['CgroupsMode'],
    words: (unit) =>
      lastValue(unit, 'CgroupsMode') === '' ? ['--cgroups=split'] : ['--cgroups', lastValue(unit, 'CgroupsMode')],
  },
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
  { keys: ['DropCapability'], words: (unit) => capabilities(unit, 'DropCapability', '--cap-drop') },
  { keys: ['AddCapability'], words: (unit) => capabilities(unit, 'AddCapability', '--cap-add') },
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
  {
    keys: ['EnvironmentFile'],
    words: (unit) => args(unit, 'EnvironmentFile').flatMap((path) => ['--env-file', absolutePath(unit, path)]),
  },
  row('args', 'Secret', '--secret'),
  { keys: ['Mount'], words: (unit) => args(unit, 'Mount').flatMap((value) => ['--mount', mount(unit, value)]) },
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
  if (lastValue(unit, 'Image') === '' && rootfs === '')
    refuse(
      unit,
      'missing-key',
      'Image',
      '[Container] has no Image=',
      'add the image, such as Image=docker.io/library/nginx',
    )
  if (lastValue(unit, 'Image') !== '' && rootfs !== '')
    refuse(unit, 'conflicting-keys', 'Rootfs', 'Image= and Rootfs= exclude each other', 'keep one of them')
  return rootfs === '' ? [name] : ['--rootfs', rootfs]
}

/** Refuses a `KillMode=` that would leave the container's processes behind. */
export function checkKillMode(unit: Unit): void {
  const mode = serviceValue(unit, 'KillMode')
  if (!['', 'mixed', 'control-group'].includes(mode))
    refuse(
      unit,
      'bad-value',
      'KillMode',
      `KillMode=${mode} leaves containers behind`,
      'write KillMode=mixed, or remove it',
    )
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
  if (command.length > 0 && signal !== '')
    refuse(
      unit,
      'conflicting-keys',
      'ReloadSignal',
      'ReloadCmd= and ReloadSignal= exclude each other',
      'keep one of them',
    )
  if (command.length > 0) add(unit, 'Service', 'ExecReload', podman(unit, ['exec', name, ...command]))
  else if (signal !== '') add(unit, 'Service', 'ExecReload', podman(unit, ['kill', '--signal', signal, name]))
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
    warn(
      unit,
      'left-out-device',
      'AddDevice',
      `${path} is left out: whether a machine has it is not known here`,
      `write AddDevice=${device.slice(1)} and choose machines that have it`,
    )
    return []
  })
}

const capabilities = (unit: Unit, key: string, flag: string): readonly string[] =>
  words(unit, key).flatMap((name) => [flag, name.toLowerCase()])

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
