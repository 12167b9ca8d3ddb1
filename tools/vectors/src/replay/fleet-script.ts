/** Replays a recorded fleet script against a test cluster: API requests, store changes, and store dumps. */

import { type AnyWorld, createComputer, fleetctlWith } from '@cluster/fleetctl/in-process'
import type { KvEntry } from '@cluster/kv'
import { differences } from '../differences.ts'
import { isJsonObject, objectIn, objectsIn, type RecordedCase } from '../recorded-cases.ts'
import type { Difference } from '../vector-set.ts'
import { type FleetAnswer, type FleetCluster, openFleetCluster } from './fleet-cluster.ts'

/** Our deliberate deviations and their results, by case name and 1-based step number. */
export type StepDeviations = Readonly<Record<string, { readonly because: string; readonly found: object }>>

/** Replays a script, and returns the differences not listed in `deviations`. Each `at` begins with the step number. */
export async function playFleetScript(
  script: RecordedCase,
  deviations: StepDeviations,
): Promise<readonly Difference[]> {
  const [, pageSize] = /token_limit=(\d+)/.exec(String(script['note'])) ?? []
  await using fleet = await openFleetCluster(pageSize === undefined ? undefined : Number(pageSize))
  const found: Difference[] = []
  const world = { ...createComputer(), openFleet: fleet.open, machineId: fleet.cluster.machine(0).id }
  const stage = { fleet, world, frozenAtMs: 0 }
  for (const [index, recorded] of objectsIn(script, 'steps').entries()) {
    const step = fleet.filledIn(recorded)
    const [title, seen] = await playStep(stage, step)
    const other = unlistedDifferences(seen, deviations[`${script['name']} ${index + 1}`])
    found.push(...other.map(({ at, ...rest }) => ({ ...rest, at: `step ${index + 1} ${title}: ${at}` })))
  }
  return found
}

/** The differences beyond a known deviation. A listed deviation that no longer occurs is a difference too. */
export const unlistedDifferences = (
  seen: readonly Difference[],
  known: StepDeviations[string] | undefined,
): readonly Difference[] =>
  known === undefined
    ? seen
    : differences(known.found, Object.fromEntries(seen.map(({ at, actual }) => [at, actual ?? null])))

type Stage = { readonly fleet: FleetCluster; readonly world: AnyWorld; frozenAtMs: number }
type Played = readonly [title: string, differences: readonly Difference[]]

async function playStep(stage: Stage, step: RecordedCase): Promise<Played> {
  const { fleet } = stage
  const { clock } = fleet.cluster
  const pauseMs = stage.frozenAtMs + Number(step['secondsAfterFreeze'] ?? 0) * 1000 - clock.monotonicMs()
  if (step['secondsAfterFreeze'] !== undefined && pauseMs > 0) await clock.advance(pauseMs)
  for (const condition of objectsIn(step, 'await')) {
    const missing = await awaitCondition(fleet, condition)
    if (missing !== undefined) return ['await', [{ at: 'in time', expected: condition, actual: missing }]]
  }
  if (typeof step['do'] === 'string') {
    await act(fleet, step['do'])
    return [step['do'], []]
  }
  if (typeof step['etcd'] === 'string') {
    if (step['etcd'] === 'freeze') stage.frozenAtMs = clock.monotonicMs()
    await changeStore(fleet, step['etcd'], objectIn(step, 'form'))
    return [step['etcd'], []]
  }
  if (Array.isArray(step['dump'])) return ['dump', await compareStore(fleet, step)]
  // Only steps of the current fleetctl are played, because the original's older fleetctl is not available.
  if (Array.isArray(step['argv']) && step['argv'][0] === 'fleetctl') {
    return [step['argv'].join(' '), await compareCommand(stage, step, step['argv'].map(String))]
  }
  if (isJsonObject(step['request'])) {
    const request = step['request']
    const answer = await fleet.ask(request)
    // For a global unit, the state of any machine is accepted.
    const isAnyState = /^first|several states/.test(String(step['note']))
    const found = checkResponse(objectIn(step, 'response'), answer).filter(
      ({ at }) => !isAnyState || at !== 'body.machineID',
    )
    return [`${request['method']} ${String(request['path']).slice(0, 60)}`, found]
  }
  const [, shut] = /^(first 503 seen|API answered again)/.exec(String(step['note'])) ?? []
  if (shut !== undefined) {
    // Each machine tries its store again after a random pause of its own.
    const status = shut.startsWith('first') ? 503 : 200
    for (const { id } of fleet.cluster.machines) await awaitCondition(fleet, { status, on: id })
  }
  return ['', []]
}

/** The exit code of a command that still ran when it was ended. */
const interrupted = 130

async function compareCommand(
  { world, fleet }: Stage,
  step: RecordedCase,
  argv: readonly string[],
): Promise<readonly Difference[]> {
  for (const [path, text] of Object.entries(objectIn(step, 'files'))) {
    if (text === null) world.files.delete(path)
    else world.files.set(path, String(text))
    // The fake systemd runs no programs, so it is told which units fail.
    if (/^ExecStart=\/(bin\/false|no\/such)/m.test(String(text))) {
      for (const { systemd } of fleet.cluster.machines) systemd.failNextStart(path)
    }
  }
  for (const path of Array.isArray(step['remove']) ? step['remove'] : []) world.files.delete(String(path))
  for (const [path, target] of Object.entries(objectIn(step, 'links'))) {
    world.files.set(path, world.files.get(String(target)) ?? '')
  }
  const isEnded = step['exit'] === null
  const env = Object.fromEntries(
    Object.entries(objectIn(step, 'env')).flatMap(([name, value]) => (value === null ? [] : [[name, String(value)]])),
  )
  const outcome = await fleetctlWith({ ...world, machineId: String(step['on'] ?? world.machineId) }, argv.slice(1), {
    passTime: fleet.passTime,
    env,
    stdin: String(step['stdin'] ?? ''),
    ...(isEnded ? { interruptAfterMs: 8000 } : {}),
  })
  // Our help text differs from the original's, so it is not compared.
  const isHelp = /^(NAME:|fleetctl is a command-line)/.test(String(step['stdout'])) && step['stderr'] === ''
  const order = step['unordered'] === true ? sortLines : (text: unknown) => (isHelp && text !== '' ? 'help' : text)
  return differences(
    {
      stdout: order(step['stdout']),
      exit: step['exit'] ?? interrupted,
      ...(isEnded ? {} : { stderr: step['stderr'] }),
    },
    {
      stdout: order(shownText(outcome.stdout)),
      exit: outcome.exit,
      ...(isEnded ? {} : { stderr: shownText(outcome.stderr) }),
    },
  )
}

/** For steps marked `unordered`: sorts the lines and masks machine names, because placement may differ. */
const sortLines = (text: unknown): string =>
  String(text)
    .replaceAll(/\b[0-9a-f]{8}\.\.\.(\/[\d.]+)?/g, 'MACHINE')
    .split('\n')
    .sort()
    .join('\n')

const shownText = (text: string): string =>
  text
    .replace(/^(\S+ \S+ DEBUG fleetctl: GET http:.*\n)+/, '{{request log}}\n')
    .replaceAll(/^\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d (WARN|INFO) \S+:/gm, '{{logtime}} $1 {{src}}:')
    .replace(/^fleetctl version \S+$/m, 'fleetctl version 1.0.0')

/** Compares a response. Where fleet dropped the connection, ours must answer 404: docs/rules/fleet.md trap 14. */
function checkResponse(expected: RecordedCase, { status, headers, text }: FleetAnswer): readonly Difference[] {
  if (expected['connectionClosed'] === true) return differences({ status: 404 }, { status })
  // `Content-Length` is compared only if the bodies are equal.
  const names = Object.keys(objectIn(expected, 'headers')).filter(
    (name) => name !== 'Content-Length' || text === expected['body'],
  )
  const seen = Object.fromEntries(names.map((name) => [name, headers[name.toLowerCase()]]))
  if (status !== expected['status']) {
    return [{ at: 'answer', expected: `${expected['status']} ${expected['body']}`, actual: `${status} ${text}` }]
  }
  const hasJson = Object.hasOwn(expected, 'json')
  const body = hasJson && text !== '' ? JSON.parse(text, withoutAdditions) : text
  const headersWanted = Object.fromEntries(names.map((name) => [name, objectIn(expected, 'headers')[name]]))
  return differences({ headers: headersWanted, body: expected[hasJson ? 'json' : 'body'] }, { headers: seen, body })
}

/** Fields that fleet does not have: docs/compatibility/fleet-v1.md. */
const addedFields: ReadonlySet<string> = new Set(['report', 'cameFrom', 'hostname', 'cordon'])
const withoutAdditions = (name: string, value: unknown): unknown => (addedFields.has(name) ? undefined : value)

/** The timeout of a condition in simulated time: a machine's TTL plus a margin. */
const waitTimeoutMs = 40_000
const stepMs = 250

/** Waits for a condition. Returns `undefined` once it holds, or the last answer after the timeout. */
async function awaitCondition(fleet: FleetCluster, condition: RecordedCase): Promise<unknown> {
  const { clock } = fleet.cluster
  if (condition['sleep'] !== undefined) {
    await clock.advance(Number(condition['sleep']) * 1000)
    return undefined
  }
  const { status: wanted, on, ...rest } = condition
  const { path, holds } = parseAwaitCondition(rest)
  for (let waitedMs = 0; ; waitedMs += stepMs) {
    const { status, text } = await fleet.ask({ on, method: 'GET', path: `/fleet/v1/${path}` })
    if (wanted === undefined ? holds(text) : status === wanted) return undefined
    if (waitedMs >= waitTimeoutMs) return text
    await clock.advance(stepMs)
  }
}

/** For a step's `await` condition: the API path to poll, and a predicate for the response. */
export function parseAwaitCondition({ unit, state, count, absent, ...fields }: RecordedCase): {
  readonly path: string
  readonly holds: (text: string) => boolean
} {
  const path = unit === undefined ? `state?unitName=${state}` : `units/${unit}`
  const holds = (text: string): boolean => {
    const answer: RecordedCase = JSON.parse(text)
    const entries = unit === undefined ? objectsIn(answer, 'states') : [answer]
    if (absent === true) return entries.length === 0
    const fitting = entries.filter((entry) =>
      Object.entries(fields).every(([name, value]) => String(entry[name] ?? '') === value),
    )
    return count === undefined ? fitting.length > 0 : fitting.length === count
  }
  return { path, holds }
}

/** Performs the action that the label of a dump describes. */
async function actAsLabelled({ cluster }: FleetCluster, label: string): Promise<void> {
  const first = cluster.machine(0)
  if (label.startsWith('daemon started again')) await first.start()
  if (label.startsWith('daemon stopped in order')) await first.stop()
}

async function act({ cluster }: FleetCluster, deed: string): Promise<void> {
  const machine = cluster.machines.find(({ id }) => deed.includes(id))
  if (machine !== undefined && deed.startsWith('kill -9 fleetd')) await machine.kill()
  else if (machine !== undefined && deed.startsWith('start fleetd')) await machine.start()
  else throw new Error(`the script wants something that nobody can do: ${deed}`)
}

/** Applies a recorded action to the model store: `freeze`, `thaw`, or an etcd v2 PUT or DELETE. */
async function changeStore({ cluster }: FleetCluster, request: string, form: RecordedCase): Promise<void> {
  const { store } = cluster
  if (request === 'freeze') return store.freeze()
  if (request === 'thaw') return store.thaw()
  const [, method, key = '', query = ''] = /^(PUT|DELETE) \/v2\/keys([^?]*)\??(.*)$/.exec(request) ?? []
  if (method === 'PUT') {
    const ttlSeconds = form['ttl'] === undefined ? undefined : Number(form['ttl'])
    await store.put(key, String(form['value']), { ttlSeconds })
  } else if (query === 'recursive=true') await store.deletePrefix(key)
  else if (method === 'DELETE') await store.delete(key)
  else throw new Error(`the script has a request that nobody knows: ${request}`)
}

export const fleetKeyPrefix = '/_coreos.com/fleet'

/** Keys that fleet does not have: docs/compatibility/fleet-v1.md. */
export const addedKeysPattern =
  /^\/(job\/[^/]+\/(came-from|ended|order)|machines\/[^/]+\/record$|cordon\/|brake\/)|^-data\/events\//

/**
 * Compares the directories that the dump shows, except empty ones, which the `Kv` port does not have. TTLs are only
 * checked for presence; fleet-writes.ts compares their values.
 */
async function compareStore(fleet: FleetCluster, step: RecordedCase): Promise<readonly Difference[]> {
  const { cluster } = fleet
  const recorded = objectsIn(step, 'dump').map((entry) => ({
    ...entry,
    key: String(entry['key']).slice(fleetKeyPrefix.length),
  }))
  const only = Array.isArray(step['only']) ? step['only'].map(String) : undefined
  const tops = new Set(recorded.map(({ key }) => `/${key.split('/')[1]}`))
  const isShown = (key: string): boolean =>
    only === undefined ? tops.has(`/${key.split('/')[1]}`) : only.some((beginning) => key.startsWith(beginning))

  await actAsLabelled(fleet, String(step['label']))
  // Lets earlier requests take effect first, unless the dump was taken immediately.
  const [, later] = /(\d+) s later/.exec(String(step['label'])) ?? []
  if (step['await'] === undefined && !/at once/.test(String(step['label']))) {
    await cluster.clock.advance(Number(later ?? 6) * 1000)
  }
  const { entries } = await cluster.store.range(fleetKeyPrefix)
  const seen = entries.map((entry) => ({ ...entry, key: entry.key.slice(fleetKeyPrefix.length) }))
  const expected = recorded.filter((entry) => !Object.hasOwn(entry, 'dir'))
  const alive = new Set(seen.flatMap(({ key }) => /^\/machines\/([^/]+)\/object$/.exec(key)?.[1] ?? []))
  return differences(
    Object.fromEntries(
      expected.map((entry) => {
        const { key, value, ttlRemaining } = Object.assign({ value: '', ttlRemaining: undefined }, entry)
        return [key, { value: anyMachine(key, String(value), alive), expires: ttlRemaining !== undefined }]
      }),
    ),
    Object.fromEntries(
      seen
        .filter(({ key }) => isShown(key) && !addedKeysPattern.test(key))
        .map((entry) => [entry.key, { value: shownValue(entry, alive), expires: entry.ttlSeconds !== undefined }]),
    ),
  )
}

/** Masks machine IDs that depend on chance: the leader, and the last writer of a global unit's shared keys. */
const anyMachine = (key: string, value: string, alive: ReadonlySet<string>): string =>
  /^\/(lease|state)\/|\/job-state$/.test(key)
    ? value.replace(/[0-9a-f]{32}/, (id) => (alive.has(id) ? '{{any}}' : id))
    : value

/** A value without the fields that fleet does not write: a unit state's from `bootId` on, and a machine's from `ClusterVersion` on. */
export const withoutAddedFields = (value: string): string =>
  value.replace(
    /,(?:"bootId":"[^"]*","report":\{.*\}|"ClusterVersion":\d+(?:,"Capacity":\{[^}]*\})?(?:,"(?:BootID|Recipient)":"[^"]*")*)(?=\}$)/,
    '',
  )

const shownValue = ({ key, value }: KvEntry, alive: ReadonlySet<string>): string =>
  anyMachine(key, withoutAddedFields(value), alive)
