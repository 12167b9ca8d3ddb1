/** The [X-Fleet] settings that follow from the keys of a Quadlet file. */

import { describeUnit } from '../fleet/describe-unit.ts'
import { fleetSettingKeys, portVariable, readFleetSettings, type UnitPort } from '../fleet/settings.ts'
import { containerRunOptionValue, findContainerRunCommands } from '../values/container-run.ts'
import { type FolderUnit, hasFleetKey, valuesOfKey } from './folder-unit.ts'

const publishedValues = ({ options }: FolderUnit): readonly string[] =>
  ['X-Container', 'X-Pod', 'X-Kube'].flatMap((section) => valuesOfKey(options, section, 'PublishPort'))

/** Whether a unit has a key that only `apply` accepts. */
export const needsApply = ({ options }: Pick<FolderUnit, 'options'>): boolean =>
  options.some(({ section, name }) => section === 'X-Fleet' && fleetSettingKeys[name]?.isApplyOnly === true)

/** Whether a unit cannot work without its implied settings. Under `start`, only such a unit gets them. */
export const dependsOnImpliedSettings = (unit: FolderUnit): boolean =>
  valuesOfKey(unit.options, 'X-Fleet', 'HealthCheck').some((value) => /^"?(?:http|tcp)/.test(value)) ||
  publishedValues(unit).some((value) => /\$\{PORT[_}]/.test(value)) ||
  needsApply(unit)

/** The lines to add to [X-Fleet]: `Port=` for `PublishPort=`, and `HealthCheck=` for `HealthCmd=`. */
export function impliedSettingLines(unit: FolderUnit): readonly string[] {
  const { ports } = readFleetSettings(unit.name, unit.options)
  const published = publishedValues(unit)
    .flatMap((value) => parsePublishPort(value) ?? [])
    .sort((one, other) => rankOf(one) - rankOf(other))
  // An empty `Port=` says that the unit has no ports.
  const added = hasFleetKey(unit, 'Port') && ports.length === 0 ? [] : portLines(published, ports)
  if (hasFleetKey(unit, 'HealthCheck')) return added
  // A pod is started before its containers listen, and a job may never listen.
  const isServed = unit.path?.endsWith('.pod') !== true && !describeUnit(unit).isOneshot
  const command = isServed ? healthCommandOf(unit) : undefined
  if (command !== undefined) return [...added, `HealthCheck=exec ${command}`]
  const isReachable = ports.length > 0 || published.find(({ protocol }) => protocol === 'tcp')?.isLocal !== true
  return added.length === 0 || (isServed && isReachable) ? added : [...added, 'HealthCheck=none']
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

function healthCommandOf({ options }: FolderUnit): string | undefined {
  const command = valuesOfKey(options, 'X-Container', 'HealthCmd').at(-1) ?? 'none'
  const [run] = findContainerRunCommands(valuesOfKey(options, 'Service', 'ExecStart').at(-1) ?? '')
  if (run === undefined || /^"?none"?$/i.test(command)) return undefined
  return `${run.client} healthcheck run ${containerRunOptionValue(run, 'name')}`
}
