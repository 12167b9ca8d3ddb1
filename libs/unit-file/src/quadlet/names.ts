/** The names of services and of podman's resources. Rules: docs/rules/quadlet.md §1. */
import { lastValue, type Quadlet } from './quadlet.ts'

/** The file name without its extension: `web` for `web.container`. */
const baseName = (name: string): string => {
  const dot = name.lastIndexOf('.')
  return dot > 0 ? name.slice(0, dot) : name
}

/** The name of a file's service. For a template, the type's suffix goes before the `@`. */
export function serviceName(unit: Quadlet): string {
  const own = lastValue(unit, 'ServiceName')
  if (own !== '') return `${own}.service`
  const base = baseName(unit.name)
  const at = base.lastIndexOf('@')
  return at === -1
    ? `${base}${unit.type.suffix}.service`
    : `${base.slice(0, at)}${unit.type.suffix}${base.slice(at)}.service`
}

/** The value of `key`, or a default such as `systemd-data`, which differs for each instance of a template. */
export function podmanResourceName(unit: Quadlet, key: string): string {
  const base = baseName(unit.name)
  return lastValue(unit, key) || `systemd-${base.endsWith('@') ? `${base.slice(0, -1)}-%i` : base.replace('@', '-')}`
}

/** All instances of a pod template share one name, as in podman. */
export const podName = (unit: Quadlet): string => lastValue(unit, 'PodName') || `systemd-${baseName(unit.name)}`

export const containerName = (unit: Quadlet): string =>
  lastValue(unit, 'ContainerName') || (unit.name.includes('@') ? 'systemd-%p_%i' : 'systemd-%N')
