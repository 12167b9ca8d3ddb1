/** The order in which services start. */
import type { Service } from '../load/schema.ts'
import type { Place } from '../problem.ts'
import { type Context, replicasOf, unitStemOf } from './context.ts'
import type { Target } from './mounts.ts'

type Dependency = {
  readonly name: string
  readonly at: Place
  readonly condition: 'service_started' | 'service_healthy' | 'service_completed_successfully'
  readonly isRequired: boolean
}

/** `depends_on`, and the services that `links` and shared namespaces name. */
function dependenciesOf({
  depends_on = new Map(),
  links = [],
  network_mode,
  pid,
  ipc,
}: Service): readonly Dependency[] {
  const declared: NonNullable<Service['depends_on']> = depends_on
  const implied = [
    ...links.map(({ text, at }) => ({ name: text.split(':', 1).join(), at })),
    ...[network_mode, pid, ipc].flatMap((mode) =>
      mode?.text.startsWith('service:') ? { name: mode.text.slice(8), at: mode.at } : [],
    ),
  ]
  return [
    ...Array.from(declared, ([name, { at, condition, required }]) => ({
      name,
      at,
      condition: condition?.value ?? 'service_started',
      isRequired: required?.value !== false,
    })),
    ...implied.map((each) => ({ ...each, condition: 'service_started', isRequired: true }) as const),
  ]
}

export type StartOrder = ReturnType<typeof planStartOrder>

/** Checks the dependencies of all services, and says which ones wait for which. */
export function planStartOrder({ project: { services }, problems }: Context) {
  const edges = new Map<string, readonly Dependency[]>()
  for (const [name, service] of services) {
    const all = dependenciesOf(service)
    for (const { name, at } of all.filter((each) => each.isRequired && !services.has(each.name)))
      problems.error(
        at,
        `there is no service ${name}`,
        'correct the name, select its profile, or write required: false',
      )
    edges.set(
      name,
      all.filter((each) => [services.get(each.name) ?? []].flat().some((other) => replicasOf(other) > 0)),
    )
  }
  const awaitedAs = (condition: Dependency['condition']) =>
    new Map(
      [...edges.values()]
        .flat()
        .flatMap((each) => (each.condition === condition ? [[each.name, each.at] as const] : [])),
    )
  /** The dependencies of a service, and in turn those of the ones that `isFollowed` selects. */
  const closureOf = (start: string, isFollowed = (_: Dependency) => true): ReadonlySet<Dependency> => {
    const found = new Set(edges.get(start))
    for (const each of found) for (const next of isFollowed(each) ? (edges.get(each.name) ?? []) : []) found.add(next)
    return found
  }
  for (const name of services.keys()) {
    const back = [...closureOf(name)].find((each) => each.name === name)
    if (back !== undefined)
      problems.error(back.at, `${name} depends on itself, by way of this line`, 'remove one dependency of the cycle')
  }
  return { edges, closureOf, jobs: awaitedAs('service_completed_successfully'), checked: awaitedAs('service_healthy') }
}

/** Whether a service has a test of its own. */
export const hasHealthTest = ({ healthcheck }: Service): boolean =>
  healthcheck?.disable?.value !== true &&
  (healthcheck?.test?.length ?? 0) > 1 &&
  healthcheck?.test?.[0]?.text !== 'NONE'

/** Never writes `Requires=`: systemd would restart the service with each of its dependencies. */
export function writeDependencies({ project }: Context, { name, unit }: Target, order: StartOrder): void {
  const unitOf = (service: string): string => `${unitStemOf(project, service)}.service`
  const isChecked = (service: string): boolean =>
    order.checked.has(service) || [project.services.get(service) ?? []].flat().some(hasHealthTest)
  for (const { name: other, at, condition } of order.edges.get(name) ?? []) {
    // `Wants=` would run a job again at each start, and cannot name a template.
    const isWanted = condition === 'service_started' && !order.jobs.has(other) && !unitOf(other).includes('@')
    for (const key of isWanted ? ['Wants', 'After'] : []) unit.add('Unit', key, unitOf(other), at)
    // `After=` does not wait for a unit whose image is still being pulled. Without a check, ready means started.
    if (!isWanted || !isChecked(other)) unit.add('X-Fleet', 'StartAfter', unitOf(other), at)
  }
  // systemd starts a wanted unit without regard to its `StartAfter=`, so this one waits in its place.
  for (const { name: other, at, condition } of order.closureOf(name, (each) => each.condition === 'service_started'))
    if (condition !== 'service_started') unit.add('X-Fleet', 'StartAfter', unitOf(other), at)
}
