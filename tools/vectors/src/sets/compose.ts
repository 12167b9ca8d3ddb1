/** Recorded from `docker compose config --format json`: the files of a project → its model, or a refusal. */
import { posix } from 'node:path'
import { convertProject, createProjectDirectory, loadProject, type Project, type Service } from '@cluster/compose'
import { parseGoDuration } from '@cluster/go-text'
import { differences } from '../differences.ts'
import { isJsonObject, objectIn, objectsIn, type RecordedCase, recordedFiles, textIn } from '../recorded-cases.ts'
import type { Deviation, Difference, VectorSet } from '../vector-set.ts'

export const compose: VectorSet = {
  name: 'compose',
  cases: (folder) =>
    recordedFiles(folder, ['files']).flatMap(({ file, cases }) =>
      cases.map((recorded) => ({ name: `${file}: ${textIn(recorded, 'name')}`, run: () => compare(recorded) })),
    ),
  notes: () => ['not compared: the wording of refusals, and the top-level definitions, which the lab compares'],
}

function compare(recorded: RecordedCase): readonly Difference[] {
  const written = objectIn(recorded, 'files')
  const files = mapValues(written, String)
  const file = 'compose.yaml' in files ? 'compose.yaml' : 'docker-compose.yml'
  const loaded = loadProject({ directory: createProjectDirectory(files), directoryName: 'project', file })
  // Some of Compose's checks are the converter's here, such as those of references between services.
  if ('refused' in recorded) return differences(true, !loaded.ok || !convertProject(loaded.value).ok, 'refused')
  if (!loaded.ok) return [{ at: 'refused', expected: false, actual: true }]
  return compareProject(objectIn(recorded, 'expected'), loaded.value)
}

const compareProject = (expected: RecordedCase, { name, services }: Project): readonly Difference[] =>
  differences(
    simplify({
      name: expected['name'] ?? 'project',
      services: mapValues(objectIn(expected, 'services'), (service) => fromCompose(undouble(service))),
    }),
    simplify({ name, services: mapValues(Object.fromEntries(services), fromLoader) }),
  )

const mapValues = <T, U>(record: Readonly<Record<string, T>>, convert: (value: T, key: string) => U) =>
  Object.fromEntries(Object.entries(record).map(([key, value]) => [key, convert(value, key)]))

/** `config` prints each `$` as `$$`, so that its output is a Compose file again. */
const undouble = (value: unknown): RecordedCase => JSON.parse(JSON.stringify(value).replaceAll('$$', '$'))

/** Plain JSON, in which every scalar is text. Lines are dropped, and so are keys that are false, null or empty. */
function simplify(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(simplify)
  if (value instanceof Map) return simplify(Object.fromEntries(value))
  if (!isJsonObject(value)) return value === undefined || value === null || value === false ? undefined : String(value)
  if (isJsonObject(value['at']) && ('text' in value || 'value' in value))
    return simplify(value['text'] ?? value['value'])
  const entries = Object.entries(mapValues(value, simplify)).filter(([key, each]) => key !== 'at' && each !== undefined)
  return entries.length === 0 ? undefined : Object.fromEntries(entries)
}

const relative = (path: unknown): string => String(path ?? '').replace(/^\/project(\/|$)/, './')
const absolute = (path: string): string => relative(posix.resolve('/project', path))

/** The keys whose form differs from the loader's. */
function fromCompose(service: RecordedCase): RecordedCase {
  const { healthcheck, build, profiles: _, ...keys } = service
  const list = <T>(key: string, convert: (item: RecordedCase) => T) =>
    key in service ? objectsIn(service, key).map(convert) : undefined
  const milliseconds = (text: unknown) => (typeof text === 'string' ? parseGoDuration(text) : text)
  return {
    ...keys,
    build: isJsonObject(build) && { ...build, context: relative(build['context']) },
    depends_on: mapValues(objectIn(service, 'depends_on'), (each) => ({ ...undouble(each), restart: undefined })),
    devices: list('devices', (device) => Object.values(device).join(':')),
    extra_hosts: Array.isArray(keys['extra_hosts']) && keys['extra_hosts'].map((host) => host.replace('=', ':')),
    healthcheck: isJsonObject(healthcheck) && mapValues(healthcheck, milliseconds),
    networks: mapValues(objectIn(service, 'networks'), (each) => ({ isAttached: true, ...undouble(each) })),
    ports: list('ports', ({ host_ip, published, target, protocol }) => ({ host_ip, published, target, protocol })),
    secrets: list('secrets', ({ source, target }) => ({ source, target })),
    stop_grace_period: milliseconds(keys['stop_grace_period']),
    ulimits: mapValues(objectIn(service, 'ulimits'), (limit) =>
      isJsonObject(limit) ? `${limit['soft']}:${limit['hard']}` : `${limit}:${limit}`,
    ),
    volumes: list('volumes', (mount) => {
      const [bind, volume, tmpfs] = [objectIn(mount, 'bind'), objectIn(mount, 'volume'), objectIn(mount, 'tmpfs')]
      const options = [
        bind['propagation'],
        bind['selinux'],
        volume['nocopy'] && 'nocopy',
        volume['subpath'] && `subpath=${volume['subpath']}`,
        tmpfs['size'] && `size=${tmpfs['size']}`,
        tmpfs['mode'] && `mode=${Number(tmpfs['mode']).toString(8)}`,
      ]
      const { type, source, target, read_only: isReadOnly } = mount
      const createsSource = bind['create_host_path'] !== false
      return { type, source: relative(source), target, isReadOnly, options: options.filter(Boolean), createsSource }
    }),
  }
}

/** Adds the defaults that `config` prints, and that the loader leaves to the converter. */
function fromLoader(service: Service): RecordedCase {
  const { build, depends_on = [], devices, links = [], network_mode, networks = [], ports, secrets, volumes } = service
  const implied = [...links.map(({ text }) => text.split(':')[0]), /^service:(.*)/.exec(network_mode?.text ?? '')?.[1]]
  const started = { condition: 'service_started', required: true }
  return {
    ...service,
    build: build && {
      ...build,
      context: absolute(build.context?.text ?? '.'),
      dockerfile: build.dockerfile ?? 'Dockerfile',
    },
    depends_on: new Map<unknown, unknown>([
      ...implied.filter(Boolean).map((name) => [name, started] as const),
      ...Array.from(depends_on, ([name, own]) => [name, { ...started, ...own }] as const),
    ]),
    devices: devices?.map(({ text }) => {
      const [source, target = source, permissions = 'rwm'] = text.split(':')
      return [source, target, permissions].join(':')
    }),
    networks: new Map(Array.from(networks, ([name, own]) => [name, { isAttached: true, ...own }])),
    ports: ports?.flatMap(({ address, published, target, protocol }) =>
      Array.from({ length: target.last - target.first + 1 }, (_, index) => ({
        host_ip: address || undefined,
        published:
          published && target.first === target.last
            ? [...new Set(Object.values(published))].join('-')
            : published && published.first + index,
        target: target.first + index,
        protocol,
      })),
    ),
    secrets: secrets?.map(({ source, target }) => ({ source, target: target ?? `/run/secrets/${source?.text}` })),
    volumes: volumes?.map((mount) => (mount.type === 'bind' ? { ...mount, source: absolute(mount.source) } : mount)),
  }
}

const deviation = (name: string, reason: string, ...outcome: readonly Difference[]): Deviation => ({
  set: 'compose',
  case: name,
  reason,
  outcome,
})

export const composeDeviations: readonly Deviation[] = [
  ...[
    'yaml.json: a number as user',
    'yaml.json: a number as a word',
    'yaml.json: a number as a key',
    'yaml.json: two merge keys',
    'syntax.json: Mi as a size',
  ].map((name) =>
    deviation(name, 'the meaning is clear, so it is accepted', { at: 'refused', expected: true, actual: false }),
  ),
  deviation('syntax.json: unknown option', 'Compose drops a misspelled option in silence', {
    at: 'refused',
    expected: false,
    actual: true,
  }),
  deviation('syntax.json: resources', 'a reservation of CPUs is for Swarm, and is ignored with a warning', {
    at: 'services.a.deploy.resources.reservations.cpus',
    expected: '0.25',
    actual: undefined,
  }),
  deviation('yaml.json: integers', 'an integer has no negative zero', {
    at: 'services.a.environment.V6',
    expected: '-0',
    actual: '0',
  }),
]
