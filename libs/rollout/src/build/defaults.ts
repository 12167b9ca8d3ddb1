/** The defaults of `apply`. They are written into the stored text, so that a unit has one reading. */
import { isOneshot, valuesOfKey } from '@cluster/quadlet'
import {
  containerRunOptionValue,
  findContainerRunCommands,
  portVariable,
  readAtMostOne,
  readFleetSettings,
  readRequirements,
  type UnitPort,
} from '@cluster/unit-file'
import { type Draft, hasFleetKey, withLines } from './draft.ts'
import type { PlacedDraft } from './placement.ts'

/** Adds `Port=` for a Quadlet file's `PublishPort=`, and `HealthCheck=` for its `HealthCmd=`. */
export function withQuadletSettings(draft: Draft): Draft {
  const { ports } = readFleetSettings(draft.name, draft.options)
  const published = ['X-Container', 'X-Pod', 'X-Kube']
    .flatMap((section) => valuesOfKey(draft.options, section, 'PublishPort'))
    .flatMap((value) => parsePublishPort(value) ?? [])
    .sort((one, other) => rankOf(one) - rankOf(other))
  // An empty `Port=` says that the unit has no ports.
  const added = hasFleetKey(draft, 'Port') && ports.length === 0 ? [] : portLines(published, ports)
  const withPorts = withLines(draft, 'X-Fleet', added)
  if (hasFleetKey(draft, 'HealthCheck')) return withPorts
  // A pod is started before its containers listen, and a job may never listen.
  const isServed = !draft.path.endsWith('.pod') && !isOneshot(draft.options)
  const command = isServed ? healthCommandOf(draft) : undefined
  if (command !== undefined) return withLines(withPorts, 'X-Fleet', [`HealthCheck=exec ${command}`])
  const isReachable = ports.length > 0 || published.find(({ protocol }) => protocol === 'tcp')?.isLocal !== true
  return added.length === 0 || (isServed && isReachable)
    ? withPorts
    : withLines(withPorts, 'X-Fleet', ['HealthCheck=none'])
}

/** `host` is a number, `PORT` or `PORT_NAME`. `isLocal`: it is bound to one address, such as 127.0.0.1. */
type PublishedPort = { readonly host: string; readonly protocol: string; readonly isLocal: boolean }

/** `$PORT` is the first port, and the default check asks the first TCP port on the machine's address. */
const rankOf = ({ host, isLocal }: PublishedPort): number => (host === 'PORT' ? 0 : isLocal ? 2 : 1)

/** The `Port=` lines for the published ports that the unit does not declare itself. */
function portLines(published: readonly PublishedPort[], declared: readonly UnitPort[]): readonly string[] {
  const known = new Set(
    declared.flatMap(({ name, port, protocol }) => [`${port}/${protocol}`, portVariable(name), 'PORT']),
  )
  return published.flatMap(({ host, protocol }) => {
    const isVariable = host.startsWith('PORT')
    const [key, isFirst] = [isVariable ? host : `${host}/${protocol}`, known.size === 0]
    if (known.has(key)) return []
    known.add(key)
    const numbered = isFirst ? '' : `${protocol}${host}`
    const name = isVariable ? host.slice('PORT_'.length).toLowerCase().replaceAll('_', '-') : numbered
    return [`Port=${name && `${name}:`}${isVariable ? 'auto' : host}${protocol === 'udp' ? '/udp' : ''}`]
  })
}

/** Parses `[ADDRESS:]HOST:CONTAINER[/PROTOCOL]`. Ranges are left out. */
function parsePublishPort(value: string): PublishedPort | undefined {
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
  const { name, options, keepsData, isAnchored } = draft
  const { global } = readRequirements(name, options)
  const { ports, sticky } = readFleetSettings(name, options)
  // A spare would wait for an instance of another template that nothing creates.
  const followsInstance = readRequirements('', options).machineOf.some((peer) => peer.includes('%i'))
  const isSingular = keepsData || sticky === true || readAtMostOne(name, options) !== undefined
  const canHaveSpare = replicas !== undefined && ports.length > 0 && !(global || isSingular || followsInstance)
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
