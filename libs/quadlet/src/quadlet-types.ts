/** The types of Quadlet files, by extension. Rules: docs/rules/quadlet.md §1, §2, §5. */
import { addNotifyType, checkKillMode, container, startsWithPod } from './container.ts'
import {
  argumentsOf,
  defineQuadletType,
  type FlagMapping,
  logOptions,
  mapKey,
  mapKeys,
  podmanArgs,
  userNamespace,
} from './flag-mappings.ts'
import { podName, resourceName, serviceName } from './names.ts'
import {
  addDefault,
  addError,
  addSetting,
  addWarning,
  hasKey,
  isTrue,
  lastValue,
  podmanLine,
  type Quadlet,
  type QuadletType,
  quoteWord,
  serviceValue,
  setServiceValue,
  wordValues,
} from './quadlet.ts'
import { absolutePath, folderOf, networkMapping, resolveImage, volumeMapping } from './references.ts'

/** Writes a oneshot service that runs one command. */
function writeOneshot(unit: Quadlet, start: string): void {
  addSetting(unit, 'Service', 'ExecStart', start)
  addDefault(unit, 'SyslogIdentifier', '%N')
  addDefault(unit, 'Type', 'oneshot')
}

function writeRemainingOneshot(unit: Quadlet, start: string): void {
  writeOneshot(unit, start)
  addDefault(unit, 'RemainAfterExit', 'yes')
}

/**
 * Writes the service that creates a volume or network. podman 4.3 has no `--ignore`, so there the service ignores a
 * failure and then checks that the resource exists.
 */
function create(unit: Quadlet, thing: 'volume' | 'network', table: readonly FlagMapping[], name: string): void {
  const isOld = unit.options.oldestPodman === '4.3'
  const command = [thing, 'create', ...(isOld ? [] : ['--ignore']), ...argumentsOf(unit, table), name]
  writeRemainingOneshot(unit, `${isOld ? '-' : ''}${podmanLine(unit, command)}`)
  if (isOld) addSetting(unit, 'Service', 'ExecStartPost', podmanLine(unit, [thing, 'exists', name]))
}

/** The value of a required key. Reports an error if it is missing. */
function required(unit: Quadlet, key: string): string {
  const value = lastValue(unit, key)
  if (value === '') addError(unit, 'missing-key', key, `[${unit.type.section}] has no ${key}=`, `add ${key}=`)
  return value
}

const podTable: readonly FlagMapping[] = [
  mapKey('one', 'ExitPolicy', '--exit-policy'),
  userNamespace,
  mapKey('lines', 'PublishPort', '--publish'),
  mapKey('pairs', 'Label', '--label'),
  networkMapping,
  ...mapKeys('one', 'IP IP6 ShmSize'),
  ...mapKeys('lines', 'AddHost DNS DNSOption DNSSearch'),
  mapKey('one', 'HostName', '--hostname'),
  mapKey('lines', 'NetworkAlias', '--network-alias'),
  volumeMapping,
]

const pod = defineQuadletType({
  section: 'Pod',
  suffix: '-pod',
  table: [...podTable, podmanArgs],
  further: 'PodName StopTimeout',
  resource: podName,
  write: (unit) => {
    const name = podName(unit)
    for (const member of unit.all.values())
      if (lastValue(member, 'Pod') === unit.name && startsWithPod(member)) {
        addSetting(unit, 'Unit', 'Wants', serviceName(member))
        addSetting(unit, 'Unit', 'Before', serviceName(member))
      }
    const service = (key: string, command: readonly string[]): void =>
      addSetting(unit, 'Service', key, podmanLine(unit, ['pod', ...command]))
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
    addSetting(unit, 'Service', 'Environment', 'PODMAN_SYSTEMD_UNIT=%n')
    setServiceValue(unit, 'Type', 'forking')
    setServiceValue(unit, 'Restart', 'on-failure')
    setServiceValue(unit, 'PIDFile', '%t/%N.pid')
  },
})

const volumeTable: readonly FlagMapping[] = [
  mapKey('one', 'Driver', '--driver'),
  { keys: ['Copy', 'Device', 'Group', 'Image', 'Options', 'Type', 'User'], words: volumeOptions },
  mapKey('pairs', 'Label', '--label'),
  podmanArgs,
]

const volume = defineQuadletType({
  section: 'Volume',
  suffix: '-volume',
  table: volumeTable,
  further: 'VolumeName',
  resource: (unit) => resourceName(unit, 'VolumeName'),
  write: (unit) => create(unit, 'volume', volumeTable, resourceName(unit, 'VolumeName')),
})

function volumeOptions(unit: Quadlet): readonly string[] {
  const [device, type, options] = [lastValue(unit, 'Device'), lastValue(unit, 'Type'), lastValue(unit, 'Options')]
  if (lastValue(unit, 'Driver') === 'image') {
    required(unit, 'Image')
    return ['--opt', `image=${resolveImage(unit)}`]
  }
  if (device === '')
    for (const key of ['Type', 'Options'])
      if (lastValue(unit, key) !== '') addError(unit, 'missing-key', key, `${key}= needs Device=`, 'add Device=')
  if (type === 'bind') addSetting(unit, 'Unit', 'RequiresMountsFor', quoteWord(device))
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
function idNumber(unit: Quadlet, key: string): number {
  const text = lastValue(unit, key)
  const id = /^0\d+$/.test(text) ? Number(`0o${text}`) : Number(text || 'none')
  if (Number.isInteger(id) && id >= 0 && id < 2 ** 32) return id
  addWarning(unit, 'unread-owner', key, `${key}=${text} is no number: podman takes root`, 'write the numeric ID')
  return 0
}

const networkTable: readonly FlagMapping[] = [
  ...mapKeys('yes', 'DisableDNS IPv6:--ipv6 Internal'),
  ...mapKeys('one', 'Driver IPAMDriver InterfaceName'),
  mapKey('lines', 'DNS', '--dns'),
  { keys: ['Gateway', 'IPRange', 'Subnet'], words: subnets },
  ...mapKeys('pairs', 'Label Options:--opt'),
  podmanArgs,
]

const network = defineQuadletType({
  section: 'Network',
  suffix: '-network',
  table: networkTable,
  further: 'NetworkDeleteOnStop NetworkName',
  resource: (unit) => resourceName(unit, 'NetworkName'),
  write: (unit) => {
    const name = resourceName(unit, 'NetworkName')
    if (isTrue(unit, 'NetworkDeleteOnStop'))
      addSetting(unit, 'Service', 'ExecStopPost', podmanLine(unit, ['network', 'rm', name]))
    create(unit, 'network', networkTable, name)
  },
})

function subnets(unit: Quadlet): readonly string[] {
  const [all, gateways, ranges] = [wordValues(unit, 'Subnet'), wordValues(unit, 'Gateway'), wordValues(unit, 'IPRange')]
  for (const [key, { length }] of Object.entries({ Gateway: gateways, IPRange: ranges }))
    if (length > all.length)
      addError(unit, 'missing-key', key, `there are more ${key}= than Subnet=`, `add the Subnet= of each ${key}=`)
  return all.flatMap((subnet, index) => [
    ...['--subnet', subnet],
    ...gateways.slice(index, index + 1).flatMap((gateway) => ['--gateway', gateway]),
    ...ranges.slice(index, index + 1).flatMap((range) => ['--ip-range', range]),
  ])
}

const kubeTable: readonly FlagMapping[] = [
  mapKey('one', 'ExitCodePropagation', '--service-exit-code-propagation='),
  ...logOptions,
  userNamespace,
  networkMapping,
  mapKey('words', 'AutoUpdate', '--annotation=', (_unit, value) => {
    const slash = value.indexOf('/')
    return `io.containers.autoupdate${slash === -1 ? '' : `/${value.slice(0, slash)}`}=${value.slice(slash + 1)}`
  }),
  mapKey('words', 'ConfigMap', '--configmap', absolutePath),
  mapKey('lines', 'PublishPort', '--publish'),
  podmanArgs,
]

const kube = defineQuadletType({
  section: 'Kube',
  suffix: '',
  table: kubeTable,
  further: 'KubeDownForce SetWorkingDirectory Yaml',
  resource: () => '',
  write: (unit) => {
    required(unit, 'Yaml')
    const files = wordValues(unit, 'Yaml').map((path) => absolutePath(unit, path))
    checkKillMode(unit)
    addDefault(unit, 'KillMode', 'mixed')
    addSetting(unit, 'Service', 'Environment', 'PODMAN_SYSTEMD_UNIT=%n')
    addNotifyType(unit)
    addDefault(unit, 'SyslogIdentifier', '%N')
    const play = ['play', '--replace', '--service-container=true', ...argumentsOf(unit, kubeTable), ...files]
    addSetting(unit, 'Service', 'ExecStart', podmanLine(unit, ['kube', ...play]))
    const force = argumentsOf(unit, mapKeys('yes', 'KubeDownForce:--force'))
    addSetting(unit, 'Service', 'ExecStopPost', podmanLine(unit, ['kube', 'down', ...force, ...files]))
    const choice = lastValue(unit, 'SetWorkingDirectory').toLowerCase()
    if (choice === 'yaml' && files.length > 1)
      addError(
        unit,
        'bad-value',
        'SetWorkingDirectory',
        'there is more than one Yaml=',
        'write SetWorkingDirectory=unit',
      )
    else if (!['', 'yaml', 'unit'].includes(choice))
      addError(unit, 'bad-value', 'SetWorkingDirectory', `${choice} is neither yaml nor unit`, 'write yaml or unit')
    else if (choice !== '')
      addDefault(unit, 'WorkingDirectory', folderOf(choice === 'yaml' ? (files[0] ?? '') : unit.path))
  },
})

const imageTable: readonly FlagMapping[] = [
  ...mapKeys('one', 'Arch AuthFile:--authfile CertDir Creds DecryptionKey OS Policy Retry RetryDelay Variant'),
  ...mapKeys('yes', 'AllTags TLSVerify'),
  podmanArgs,
]

const imageType = defineQuadletType({
  section: 'Image',
  suffix: '-image',
  table: imageTable,
  further: 'Image ImageTag',
  resource: (unit) => lastValue(unit, 'ImageTag') || lastValue(unit, 'Image'),
  write: (unit) => {
    required(unit, 'Image')
    writeRemainingOneshot(
      unit,
      podmanLine(unit, ['image', 'pull', ...argumentsOf(unit, imageTable), resolveImage(unit)]),
    )
  },
})

const artifactTable: readonly FlagMapping[] = [
  ...mapKeys('one', 'AuthFile:--authfile CertDir Creds DecryptionKey Retry RetryDelay'),
  ...mapKeys('yes', 'Quiet TLSVerify'),
  podmanArgs,
]

const artifact = defineQuadletType({
  section: 'Artifact',
  suffix: '-artifact',
  table: artifactTable,
  further: 'Artifact',
  resource: (unit) => lastValue(unit, 'Artifact'),
  write: (unit) => {
    const name = required(unit, 'Artifact')
    writeRemainingOneshot(unit, podmanLine(unit, ['artifact', 'pull', ...argumentsOf(unit, artifactTable), name]))
  },
})

const buildTable: readonly FlagMapping[] = [
  mapKey('one', 'Pull', '--pull='),
  ...mapKeys('one', 'Arch AuthFile:--authfile IgnoreFile:--ignorefile Retry RetryDelay Target Variant'),
  ...mapKeys('yes', 'ForceRM TLSVerify'),
  ...mapKeys('lines', 'DNS DNSOption DNSSearch GroupAdd ImageTag:--tag'),
  ...mapKeys('pairs', 'Annotation BuildArg Environment:--env Label'),
  networkMapping,
  mapKey('args', 'Secret', '--secret'),
  volumeMapping,
  mapKey('one', 'File', '--file'),
  podmanArgs,
]

const build = defineQuadletType({
  section: 'Build',
  suffix: '-build',
  table: buildTable,
  further: 'SetWorkingDirectory',
  resource: (unit) => unit.own.lines.find(({ key }) => key === 'ImageTag')?.value ?? '',
  write: (unit) => {
    required(unit, 'ImageTag')
    const context = buildContext(unit)
    writeOneshot(unit, podmanLine(unit, ['build', ...argumentsOf(unit, buildTable), ...context]))
  },
})

/** The build context: a directory, URL or archive. May also set the service's working directory. */
function buildContext(unit: Quadlet): readonly string[] {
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
  addError(unit, 'missing-key', 'File', message, 'add SetWorkingDirectory=unit, or an absolute path as File=')
  return []
}

/** All types, by the extension of their files. */
export const unitTypes: ReadonlyMap<string, QuadletType> = new Map(
  Object.entries({ artifact, build, container, image: imageType, kube, network, pod, volume }),
)
