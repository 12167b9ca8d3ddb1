/** The defaults of `apply`. They are written into the stored text, so that a unit has one reading. */
import { isOneshot, valuesOfKey } from '@cluster/quadlet'
import {
  containerRunOptionValue,
  findContainerRunCommands,
  portVariable,
  readAtMostOne,
  readFleetSettings,
  readRequirements,
} from '@cluster/unit-file'
import { type Draft, hasFleetKey, isInstantiated, withLines } from './draft.ts'
import type { PlacedDraft } from './placement.ts'

/** Adds `Port=` for a Quadlet file's `PublishPort=`, and `HealthCheck=` for its `HealthCmd=`. */
export function withQuadletSettings(draft: Draft): Draft {
  const { ports } = readFleetSettings(draft.name, draft.options)
  const published = ['X-Container', 'X-Pod', 'X-Kube']
    .flatMap((section) => valuesOfKey(draft.options, section, 'PublishPort'))
    .flatMap((value) => parsePublishPort(value) ?? [])
    // The default check asks the first TCP port on the machine's address.
    .sort((one, other) => Number(one.isLocal) - Number(other.isLocal))
  const declared = new Set(ports.flatMap(({ name, port, protocol }) => [`${port}/${protocol}`, portVariable(name)]))
  // An empty `Port=` says that the unit has no ports.
  const isReset = hasFleetKey(draft, 'Port') && ports.length === 0
  const added: string[] = []
  for (const { host, protocol } of isReset
    ? []
    : published.toSorted((one, other) => Number(other.host === 'PORT') - Number(one.host === 'PORT'))) {
    const [isFirst, isVariable] = [ports.length + added.length === 0, host.startsWith('PORT')]
    const key = isVariable ? host : `${host}/${protocol}`
    if (declared.has(key) || (host === 'PORT' && !isFirst)) continue
    declared.add(key)
    const name = isVariable
      ? host.slice('PORT_'.length).toLowerCase().replaceAll('_', '-')
      : isFirst
        ? ''
        : `${protocol}${host}`
    added.push(`Port=${name && `${name}:`}${isVariable ? 'auto' : host}${protocol === 'udp' ? '/udp' : ''}`)
  }
  if (hasFleetKey(draft, 'HealthCheck')) return withLines(draft, 'X-Fleet', added)
  // A pod is started before its containers listen.
  const isServed = !draft.path.endsWith('.pod') && !isOneshot(draft.options)
  const isReachable = published.find(({ protocol }) => protocol === 'tcp')?.isLocal !== true || ports.length > 0
  const command = isServed ? healthCommandOf(draft) : undefined
  const check =
    command === undefined ? (added.length > 0 && !(isServed && isReachable) ? 'none' : '') : `exec ${command}`
  return withLines(draft, 'X-Fleet', check === '' ? added : [...added, `HealthCheck=${check}`])
}

/** Parses `[ADDRESS:]HOST:CONTAINER[/PROTOCOL]`. `host` is a number, `PORT` or `PORT_NAME`; ranges are left out. */
function parsePublishPort(value: string) {
  const [, address = '', number, variable, protocol = 'tcp'] =
    /^(?:(.*):)?(?:([1-9]\d{0,4})|\$\{(PORT(?:_[A-Z][A-Z\d_]*)?)\}):[^:/-]+(?:\/(tcp|udp))?$/.exec(value.trim()) ?? []
  const host = number ?? variable
  return host === undefined ? undefined : { host, protocol, isLocal: !['', '0.0.0.0', '[::]'].includes(address) }
}

function healthCommandOf({ options }: Draft): string | undefined {
  const command = valuesOfKey(options, 'X-Container', 'HealthCmd').at(-1) ?? 'none'
  const [run] = findContainerRunCommands(valuesOfKey(options, 'Service', 'ExecStart').at(-1) ?? '')
  if (run === undefined || /^"?none"?$/i.test(command)) return undefined
  return `${run.client} healthcheck run ${containerRunOptionValue(run, 'name')}`
}

/** Adds the settings for updates and recovery that the unit does not have itself. */
export function withUpdateDefaults(draft: PlacedDraft, replicas: number | undefined): Draft {
  const { name, options, companions, keepsData, isAnchored } = draft
  const { global } = readRequirements(name, options)
  // A spare would lack the instances of other templates that it needs, and beside a single unit its fixed port.
  const isAlone = companions.length === 1 || companions.every((each) => each === name || !isInstantiated(each))
  const needsInstance = !isAlone && readRequirements('', options).machineOf.some(isInstantiated)
  const canHaveSpare =
    replicas !== undefined &&
    readFleetSettings(name, options).ports.length > 0 &&
    !(keepsData || needsInstance || global || readAtMostOne(name, options) !== undefined) &&
    readFleetSettings(name, options).sticky !== true
  const defaults = {
    MaxUnavailable: '1',
    MaxSurge: canHaveSpare ? '1' : undefined,
    AutoRollback: keepsData ? 'no' : 'yes',
    Recover: isAnchored || global ? 'restart' : 'move',
    Spread: global ? undefined : 'machine',
  }
  const missing = Object.entries(defaults).filter(([key, value]) => value !== undefined && !hasFleetKey(draft, key))
  return withLines(
    draft,
    'X-Fleet',
    missing.map(([key, value]) => `${key}=${value}`),
  )
}
