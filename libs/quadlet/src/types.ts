/** The types of Quadlet files, by extension. Rules: docs/rules/quadlet.md §1, §2, §5. */
import { addNotifyType, checkKillMode, container, startsWithPod } from './container.ts'
import { podName, resourceName, serviceName } from './names.ts'
import { absolutePath, folderOf, image, networks, volumes } from './references.ts'
import { argumentsOf, logOptions, podmanArgs, type Row, row, rows, unitType, userNamespace } from './rows.ts'
import {
  add,
  addDefault,
  hasKey,
  isTrue,
  lastValue,
  podman,
  quoteWord,
  refuse,
  serviceValue,
  setServiceValue,
  type Unit,
  type UnitType,
  warn,
  words,
} from './unit.ts'

/** Writes a oneshot service that runs one command. */
function writeOneshot(unit: Unit, start: string): void {
  add(unit, 'Service', 'ExecStart', start)
  addDefault(unit, 'SyslogIdentifier', '%N')
  addDefault(unit, 'Type', 'oneshot')
}

function writeRemainingOneshot(unit: Unit, start: string): void {
  writeOneshot(unit, start)
  addDefault(unit, 'RemainAfterExit', 'yes')
}

/**
 * Writes the service that creates a volume or network. podman 4.3 has no `--ignore`, so there the service ignores a
 * failure and then checks that the resource exists.
 */
function create(unit: Unit, thing: 'volume' | 'network', table: readonly Row[], name: string): void {
  const isOld = unit.options.oldestPodman === '4.3'
  const command = [thing, 'create', ...(isOld ? [] : ['--ignore']), ...argumentsOf(unit, table), name]
  writeRemainingOneshot(unit, `${isOld ? '-' : ''}${podman(unit, command)}`)
  if (isOld) add(unit, 'Service', 'ExecStartPost', podman(unit, [thing, 'exists', name]))
}

/** The value of a required key. Reports an error if it is missing. */
function required(unit: Unit, key: string): string {
  const value = lastValue(unit, key)
  if (value === '') refuse(unit, 'missing-key', key, `[${unit.type.section}] has no ${key}=`, `add ${key}=`)
  return value
}

const podTable: readonly Row[] = [
  row('one', 'ExitPolicy', '--exit-policy'),
  userNamespace,
  row('lines', 'PublishPort', '--publish'),
  row('pairs', 'Label', '--label'),
  networks,
  ...rows('one', 'IP IP6 ShmSize'),
  ...rows('lines', 'AddHost DNS DNSOption DNSSearch'),
  row('one', 'HostName', '--hostname'),
  row('lines', 'NetworkAlias', '--network-alias'),
  volumes,
]

const pod = unitType({
  section: 'Pod',
  suffix: '-pod',
  table: [...podTable, podmanArgs],
  further: 'PodName StopTimeout',
  resource: podName,
  write: (unit) => {
    const name = podName(unit)
    for (const member of unit.all.values())
      if (lastValue(member, 'Pod') === unit.name && startsWithPod(member)) {
        add(unit, 'Unit', 'Wants', serviceName(member))
        add(unit, 'Unit', 'Before', serviceName(member))
      }
    const service = (key: string, command: readonly string[]): void =>
      add(unit, 'Service', key, podman(unit, ['pod', ...command]))
    addDefault(unit, 'SyslogIdentifier', '%N')
    service('ExecStart', ['start', name])
    service('ExecStop', ['stop', '--ignore', `--time=${lastValue(unit, 'StopTimeout') || '10'}`, name])
    service('ExecStopPost', ['rm', '--ignore', '--force', name])
    const options = [
      ...(lastValue(unit, 'ExitPolicy') === '' ? ['--exit-policy', 'stop'] : []),
      ...argumentsOf(unit, podTable),
      ...['--infra-name', `${name}-infra`, '--name', name],
      ...argumentsOf(unit, [podmanArgs]),
    ]
    service('ExecStartPre', ['create', '--infra-conmon-pidfile=%t/%N.pid', '--replace', ...options])
    add(unit, 'Service', 'Environment', 'PODMAN_SYSTEMD_UNIT=%n')
    setServiceValue(unit, 'Type', 'forking')
    setServiceValue(unit, 'Restart', 'on-failure')
    setServiceValue(unit, 'PIDFile', '%t/%N.pid')
  },
})

const volumeTable: readonly Row[] = [
  row('one', 'Driver', '--driver'),
  { keys: ['Copy', 'Device', 'Group', 'Image', 'Options', 'Type', 'User'], words: volumeOptions },
  row('pairs', 'Label', '--label'),
  podmanArgs,
]

const volume = unitType({
  section: 'Volume',
  suffix: '-volume',
  table: volumeTable,
  further: 'VolumeName',
  resource: (unit) => resourceName(unit, 'VolumeName'),
  write: (unit) => create(unit, 'volume', volumeTable, resourceName(unit, 'VolumeName')),
})

function volumeOptions(unit: Unit): readonly string[] {
  const [device, type, options] = [lastValue(unit, 'Device'), lastValue(unit, 'Type'), lastValue(unit, 'Options')]
  if (lastValue(unit, 'Driver') === 'image') {
    required(unit, 'Image')
    return ['--opt', `image=${image(unit)}`]
  }
  if (device === '')
    for (const key of ['Type', 'Options'])
      if (lastValue(unit, key) !== '') refuse(unit, 'missing-key', key, `${key}= needs Device=`, 'add Device=')
  if (type === 'bind') add(unit, 'Unit', 'RequiresMountsFor', quoteWord(device))
  const owner = (key: string, option: string): readonly string[] =>
    hasKey(unit, key) ? [`${option}=${idNumber(unit, key)}`] : []
  const mountOptions = [...owner('User', 'uid'), ...owner('Group', 'gid'), ...(options === '' ? [] : [options])]
  return [
    ...(hasKey(unit, 'Copy') ? [isTrue(unit, 'Copy') ? 'copy' : 'nocopy'] : []),
    ...(device === '' ? [] : [`device=${device}`]),
    ...(type === '' ? [] : [`type=${type}`]),
    ...(mountOptions.length === 0 ? [] : [`o=${mountOptions.join(',')}`]),
  ].flatMap((option) => ['--opt', option])
}

/** An ID as podman reads it: also hexadecimal or octal. */
function idNumber(unit: Unit, key: string): number {
  const text = lastValue(unit, key)
  const id = /^0\d+$/.test(text) ? Number(`0o${text}`) : Number(text || 'none')
  if (Number.isInteger(id) && id >= 0 && id < 2 ** 32) return id
  warn(unit, 'unread-owner', key, `${key}=${text} is no number: podman takes root`, 'write the numeric ID')
  return 0
}

const networkTable: readonly Row[] = [
  ...rows('yes', 'DisableDNS IPv6:--ipv6 Internal'),
  ...rows('one', 'Driver IPAMDriver InterfaceName'),
  row('lines', 'DNS', '--dns'),
  { keys: ['Gateway', 'IPRange', 'Subnet'], words: subnets },
  ...rows('pairs', 'Label Options:--opt'),
  podmanArgs,
]

const network = unitType({
  section: 'Network',
  suffix: '-network',
  table: networkTable,
  further: 'NetworkDeleteOnStop NetworkName',
  resource: (unit) => resourceName(unit, 'NetworkName'),
  write: (unit) => {
    const name = resourceName(unit, 'NetworkName')
    if (isTrue(unit, 'NetworkDeleteOnStop')) add(unit, 'Service', 'ExecStopPost', podman(unit, ['network', 'rm', name]))
    create(unit, 'network', networkTable, name)
  },
})

function subnets(unit: Unit): readonly string[] {
  const [all, gateways, ranges] = [words(unit, 'Subnet'), words(unit, 'Gateway'), words(unit, 'IPRange')]
  for (const [key, { length }] of Object.entries({ Gateway: gateways, IPRange: ranges }))
    if (length > all.length)
      refuse(unit, 'missing-key', key, `there are more ${key}= than Subnet=`, `add the Subnet= of each ${key}=`)
  return all.flatMap((subnet, index) => [
    ...['--subnet', subnet],
    ...gateways.slice(index, index + 1).flatMap((gateway) => ['--gateway', gateway]),
    ...ranges.slice(index, index + 1).flatMap((range) => ['--ip-range', range]),
  ])
}

const kubeTable: readonly Row[] = [
  row('one', 'ExitCodePropagation', '--service-exit-code-propagation='),
  ...logOptions,
  userNamespace,
  networks,
  row('words', 'AutoUpdate', '--annotation=', (_unit, value) => {
    const slash = value.indexOf('/')
    return `io.containers.autoupdate${slash === -1 ? '' : `/${value.slice(0, slash)}`}=${value.slice(slash + 1)}`
  }),
  row('words', 'ConfigMap', '--configmap', absolutePath),
  row('lines', 'PublishPort', '--publish'),
  podmanArgs,
]

const kube = unitType({
  section: 'Kube',
  suffix: '',
  table: kubeTable,
  further: 'KubeDownForce SetWorkingDirectory Yaml',
  resource: () => '',
  write: (unit) => {
    required(unit, 'Yaml')
    const files = words(unit, 'Yaml').map((path) => absolutePath(unit, path))
    checkKillMode(unit)
    addDefault(unit, 'KillMode', 'mixed')
    add(unit, 'Service', 'Environment', 'PODMAN_SYSTEMD_UNIT=%n')
    addNotifyType(unit)
    addDefault(unit, 'SyslogIdentifier', '%N')
    const play = ['play', '--replace', '--service-container=true', ...argumentsOf(unit, kubeTable), ...files]
    add(unit, 'Service', 'ExecStart', podman(unit, ['kube', ...play]))
    const force = argumentsOf(unit, rows('yes', 'KubeDownForce:--force'))
    add(unit, 'Service', 'ExecStopPost', podman(unit, ['kube', 'down', ...force, ...files]))
    const choice = lastValue(unit, 'SetWorkingDirectory').toLowerCase()
    if (choice === 'yaml' && files.length > 1)
      refuse(unit, 'bad-value', 'SetWorkingDirectory', 'there is more than one Yaml=', 'write SetWorkingDirectory=unit')
    else if (!['', 'yaml', 'unit'].includes(choice))
      refuse(unit, 'bad-value', 'SetWorkingDirectory', `${choice} is neither yaml nor unit`, 'write yaml or unit')
    else if (choice !== '')
      addDefault(unit, 'WorkingDirectory', folderOf(choice === 'yaml' ? (files[0] ?? '') : unit.path))
  },
})

const imageTable: readonly Row[] = [
  ...rows('one', 'Arch AuthFile:--authfile CertDir Creds DecryptionKey OS Policy Retry RetryDelay Variant'),
  ...rows('yes', 'AllTags TLSVerify'),
  podmanArgs,
]

const imageType = unitType({
  section: 'Image',
  suffix: '-image',
  table: imageTable,
  further: 'Image ImageTag',
  resource: (unit) => lastValue(unit, 'ImageTag') || lastValue(unit, 'Image'),
  write: (unit) => {
    required(unit, 'Image')
    writeRemainingOneshot(unit, podman(unit, ['image', 'pull', ...argumentsOf(unit, imageTable), image(unit)]))
  },
})

const artifactTable: readonly Row[] = [
  ...rows('one', 'AuthFile:--authfile CertDir Creds DecryptionKey Retry RetryDelay'),
  ...rows('yes', 'Quiet TLSVerify'),
  podmanArgs,
]

const artifact = unitType({
  section: 'Artifact',
  suffix: '-artifact',
  table: artifactTable,
  further: 'Artifact',
  resource: (unit) => lastValue(unit, 'Artifact'),
  write: (unit) => {
    const name = required(unit, 'Artifact')
    writeRemainingOneshot(unit, podman(unit, ['artifact', 'pull', ...argumentsOf(unit, artifactTable), name]))
  },
})

const buildTable: readonly Row[] = [
  row('one', 'Pull', '--pull='),
  ...rows('one', 'Arch AuthFile:--authfile IgnoreFile:--ignorefile Retry RetryDelay Target Variant'),
  ...rows('yes', 'ForceRM TLSVerify'),
  ...rows('lines', 'DNS DNSOption DNSSearch GroupAdd ImageTag:--tag'),
  ...rows('pairs', 'Annotation BuildArg Environment:--env Label'),
  networks,
  row('args', 'Secret', '--secret'),
  volumes,
  row('one', 'File', '--file'),
  podmanArgs,
]

const build = unitType({
  section: 'Build',
  suffix: '-build',
  table: buildTable,
  further: 'SetWorkingDirectory',
  resource: (unit) => unit.own.lines.find(({ key }) => key === 'ImageTag')?.value ?? '',
  write: (unit) => {
    required(unit, 'ImageTag')
    const context = buildContext(unit)
    writeOneshot(unit, podman(unit, ['build', ...argumentsOf(unit, buildTable), ...context]))
  },
})

/** The build context: a directory, URL or archive. May also set the service's working directory. */
function buildContext(unit: Unit): readonly string[] {
  const isAddress = (text: string): boolean => /^(?:https?:|git:|github\.com\/)/.test(text)
  const choice = lastValue(unit, 'SetWorkingDirectory')
  const file = lastValue(unit, 'File')
  if (isAddress(choice) || choice.startsWith('/')) return [choice]
  const isKeyword = /^(?:file|unit)$/i.test(choice)
  if (choice !== '')
    addDefault(unit, 'WorkingDirectory', folderOf(/^file$/i.test(choice) ? absolutePath(unit, file) : unit.path))
  if (choice !== '' && !isKeyword) return [choice]
  const folder = serviceValue(unit, 'WorkingDirectory')
  if (file.startsWith('/') || isAddress(file)) return []
  if (folder !== '') return [folder]
  const message = file === '' ? '[Build] has neither File= nor SetWorkingDirectory=' : `File=${file} has no folder`
  refuse(unit, 'missing-key', 'File', message, 'add SetWorkingDirectory=unit, or an absolute path as File=')
  return []
}

/** All types, by the extension of their files. */
export const unitTypes: ReadonlyMap<string, UnitType> = new Map(
  Object.entries({ artifact, build, container, image: imageType, kube, network, pod, volume }),
)
