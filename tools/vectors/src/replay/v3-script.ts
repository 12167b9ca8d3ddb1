/** Plays one script of gRPC calls and gateway requests against a new member. Format: tools/vectors/README.md. */
import { Agent } from 'node:http'
import { type ClientHttp2Session, connect } from 'node:http2'
import { until } from '@cluster/lab/machines'
import { isJsonObject, objectIn, objectsIn, type RecordedCase } from '../recorded-cases.ts'
import type { Difference } from '../vector-set.ts'
import { type Exchange, send } from './exchange.ts'
import { bytesIn, expandIn, mismatchesIn, type Scope, withoutIds } from './v3-values.ts'
import { Inbox, type OpenCall, openCall, sendRawRequest } from './v3-wire.ts'
import { pause, withTimeLimit } from './waiting.ts'

/** Only guards against hangs. */
const stepLimitMs = 60_000
const outcomeFields = ['response', 'error', 'status', 'body']

type Player = {
  readonly url: string
  readonly session: ClientHttp2Session
  readonly scope: Scope
  readonly calls: Map<unknown, OpenCall>
}

/** @param unansweredMs how long to wait for a message of a stream, by step number, where none is going to come */
export async function playV3Script(
  script: RecordedCase,
  url: string,
  unansweredMs: Readonly<Record<number, number>> = {},
): Promise<readonly Difference[]> {
  const session = connect(url, { maxSessionMemory: 100 }).on('error', () => undefined)
  const calls = new Map<unknown, OpenCall>()
  const startedMs = performance.now()
  const empty: Scope = { base: 0, variables: new Map(), elapsedMs: () => performance.now() - startedMs }
  try {
    const scope = await prepare({ url, session, calls, scope: empty }, script)
    const found: Difference[] = []
    for (const [index, recorded] of objectsIn(script, 'steps').entries()) {
      const step = { ...recorded, limitMs: unansweredMs[index + 1] ?? stepLimitMs }
      const differences = await play({ url, session, calls, scope }, step)
      found.push(...differences.map((one) => ({ ...one, at: `step ${index + 1} ${one.at}` })))
    }
    return found
  } finally {
    for (const call of calls.values()) call.cancel()
    session.destroy()
  }
}

/** Unless the script wants a fresh store, gives the store a history and compacts it, as it was during the recording. */
async function prepare(player: Player, script: RecordedCase): Promise<Scope> {
  const must = async (call: string, request: RecordedCase): Promise<RecordedCase> => {
    const outcome = await unary(player, { call, request })
    if (outcome['error'] !== undefined) throw new Error(`${call} failed: ${JSON.stringify(outcome['error'])}`)
    return objectIn(outcome, 'response')
  }
  if (script['fresh'] !== true) {
    await must('KV.Put', { key: 'x' })
    const { revision } = objectIn(await must('KV.DeleteRange', { key: 'x' }), 'header')
    await must('KV.Put', { key: 'x' })
    await must('KV.DeleteRange', { key: 'x' })
    await must('KV.Compact', { revision: Number(revision) + 2, physical: true })
  }
  const { revision, cluster_id: cluster, member_id: member } = objectIn(await must('KV.Range', { key: 'x' }), 'header')
  const [self] = objectsIn(await must('Cluster.MemberList', {}), 'members')
  const urls = { peerURL: pick(self, 'peerURLs.0'), clientURL: pick(self, 'clientURLs.0') }
  return {
    ...player.scope,
    base: Number(revision),
    variables: new Map(Object.entries({ cluster, member, memberName: self?.['name'], ...urls })),
  }
}

async function play(player: Player, step: RecordedCase): Promise<readonly Difference[]> {
  const { session, scope, calls } = player
  const has = (field: string): boolean => step[field] !== undefined
  const judged = (outcome: RecordedCase) => judge(scope, step, outcome)
  const streamField = ['send', 'half', 'cancel', 'quiet', 'ended', 'receive', 'drain', 'await'].find(has)
  if (streamField !== undefined) {
    const call = calls.get(step[streamField])
    if (call === undefined) throw new Error(`the script has opened no call ${step[streamField]}`)
    const outcome = await playOnCall(call, streamField, step)
    return outcome === undefined ? [] : judged(outcome)
  }
  if (has('h2'))
    return judged({
      response: await withTimeLimit(sendRawRequest(session, objectIn(step, 'h2')), stepLimitMs, 'the answer'),
    })
  if (has('http')) return judged(await playHttp(player, step))
  if (has('sleepMs')) await pause(Number(step['sleepMs']))
  else if (has('open')) calls.set(step['open'], openCall(session, scope, step))
  else if (has('background')) await startWaiter(player, step)
  else if (has('repeat')) return judged(await repeat(player, step))
  else {
    for (const untilMs = performance.now() + (has('retryMs') ? stepLimitMs : 0); ; await pause(100)) {
      const differences = judged(await unary(player, step))
      // An extra field will not go away with time.
      if (differences.every(({ expected }) => expected === undefined) || performance.now() > untilMs) return differences
    }
  }
  return []
}

/** Starts a `Lock` or `Campaign` that will block, and waits until it has written its key, as the next steps assume. */
async function startWaiter(player: Player, step: RecordedCase): Promise<void> {
  const readRevision = async () =>
    pick(await unary(player, { call: 'KV.Range', request: { key: 'x' } }), 'response.header.revision')
  const before = await readRevision()
  player.calls.set(step['background'], openCall(player.session, player.scope, step))
  await pause(Number(step['settleMs'] ?? 150))
  const what = `the key of the call ${step['background']}`
  await until(readRevision, { what, timeoutMs: stepLimitMs, is: (revision) => revision !== before })
}

/** Resolves with the outcome to compare, or with undefined if there is nothing to compare. */
async function playOnCall(call: OpenCall, action: string, step: RecordedCase): Promise<RecordedCase | undefined> {
  const { inbox } = call
  if (action === 'send') call.send?.(step)
  else if (action === 'half') call.halfClose?.()
  else if (action === 'cancel') call.cancel()
  else if (action === 'receive')
    return { response: await (step['events'] === undefined ? receive : receiveEvents)(inbox, step) }
  else if (action === 'quiet' || step['stillPending'] !== undefined) {
    const ms = step['ms'] ?? step['stillPending']
    await pause(typeof ms === 'number' ? ms : 300)
    return { response: inbox.messages[0], error: inbox.end }
  } else {
    await inbox.until(() => false, stepLimitMs)
    if (action === 'await') return outcomeOf(inbox)
    return action === 'ended' ? { error: inbox.end ?? 'still open' } : { response: sumUpSnapshot(inbox) }
  }
  return undefined
}

function judge(scope: Scope, step: RecordedCase, outcome: RecordedCase): readonly Difference[] {
  for (const [name, path] of Object.entries(objectIn(step, 'capture')))
    scope.variables.set(name, pick(outcome, String(path)))
  const against = (expected: RecordedCase): readonly Difference[] =>
    outcomeFields.flatMap((field) => mismatchesIn(scope, expected[field], withoutIds(scope, outcome[field]), field))
  return objectsIn(step, 'alsoAccept').some((other) => against(other).length === 0) ? [] : against(step)
}

const pick = (value: unknown, path: string): unknown =>
  path
    .split('.')
    .reduce(
      (inner, name) => (typeof inner === 'object' && inner !== null ? Reflect.get(inner, name) : undefined),
      value,
    )

async function unary({ session, scope }: Player, step: RecordedCase): Promise<RecordedCase> {
  const { inbox, cancel } = openCall(session, scope, step)
  await inbox.until(() => false, stepLimitMs)
  cancel()
  return outcomeOf(inbox)
}

const outcomeOf = ({ end, messages }: Inbox): RecordedCase =>
  end?.code === 0 ? { response: messages[0] } : { error: end ?? 'no answer' }

async function repeat(player: Player, step: RecordedCase): Promise<RecordedCase> {
  let outcome: RecordedCase = {}
  for (let index = 0; index < Number(step['repeat']); index += 1) {
    player.scope.variables.set('i', index)
    outcome = await unary(player, step)
    if (outcome['error'] !== undefined && step['error'] === undefined) break
  }
  return outcome
}

/** The gateway wraps each message of a stream in `result`. */
const unwrap = (message: RecordedCase): RecordedCase => (isJsonObject(message['result']) ? message['result'] : message)

/** Takes the next message, or the next one of the step's watcher. */
async function receive(inbox: Inbox, { watch, limitMs }: RecordedCase): Promise<RecordedCase | undefined> {
  const find = (): number =>
    inbox.messages.findIndex((one) => watch === undefined || String(unwrap(one)['watch_id'] ?? 0) === String(watch))
  await inbox.until(() => find() >= 0, Number(limitMs))
  return find() < 0 ? undefined : inbox.messages.splice(find(), 1)[0]
}

/** Takes events from any number of messages. A revision must not be split, nor be above its message's header. */
async function receiveEvents(inbox: Inbox, step: RecordedCase): Promise<RecordedCase> {
  const events: RecordedCase[] = []
  const revisionOf = (event: unknown): number => Number(pick(event, 'kv.mod_revision') ?? 0)
  let id: unknown
  while (events.length < Number(step['events'])) {
    const message = unwrap((await receive(inbox, step)) ?? { ended: inbox.end ?? 'no message' })
    const next = objectsIn(message, 'events')
    const isProgress =
      next.length === 0 && Object.keys(message).every((name) => name === 'header' || name === 'watch_id')
    if (isProgress && step['skipProgress'] === true) continue
    const isInOrder = revisionOf(next[0]) > revisionOf(events.at(-1))
    if (!isInOrder || !(Number(pick(message, 'header.revision')) >= revisionOf(next.at(-1))))
      return { events, unexpected: message }
    events.push(...next)
    id = message['watch_id']
  }
  return { events, watch_id: id }
}

function sumUpSnapshot({ messages, end }: Inbox): RecordedCase {
  const remaining = messages.map((message) => Number(message['remaining_bytes'] ?? 0))
  const sizeOf = (blob: unknown): unknown => {
    if (typeof blob === 'string') return Buffer.byteLength(blob)
    return pick(blob, 'length') ?? pick(blob, '$fill.count') ?? String(pick(blob, '$hex') ?? '').length / 2
  }
  return {
    end,
    messages: messages.length > 1 ? 'several' : messages.length,
    remainingFalls: remaining.every((bytes, index) => bytes <= (remaining[index - 1] ?? bytes)),
    lastRemaining: remaining.at(-1),
    lastBlobBytes: sizeOf(messages.at(-1)?.['blob']),
    firstBlobBytes: sizeOf(messages[0]?.['blob']),
    headers: messages.filter((message) => message['header'] !== undefined).length,
  }
}

/** Sends a request to the gateway. With `open`, its response is a stream of JSON lines. */
async function playHttp({ url, scope, calls }: Player, step: RecordedCase): Promise<RecordedCase> {
  const { method = 'POST', path, body, ...rest } = objectIn(step, 'http')
  const given = Object.entries(objectIn(rest, 'headers')).map(([name, value]) => [name, expandIn(scope, String(value))])
  const hasType = given.some(([name]) => name?.toLowerCase() === 'content-type')
  const headers = Object.fromEntries(
    hasType || body === undefined ? given : [['Content-Type', 'application/json'], ...given],
  )
  const json =
    typeof body === 'string' ? body : JSON.stringify(body, (_, value: unknown) => gatewayValueIn(scope, value))
  const exchange = send(url, { method, path, headers, body: json && expandIn(scope, json) }, new Map(), new Agent())
  await withTimeLimit(exchange.opened, stepLimitMs, 'the answer')
  if (step['open'] !== undefined) {
    calls.set(step['open'], { inbox: linesOf(exchange), cancel: exchange.abort })
    return { status: exchange.status() }
  }
  await withTimeLimit(exchange.ended, stepLimitMs, 'the end of the answer')
  return { status: exchange.status(), body: parseIfJson(exchange.text()) }
}

function gatewayValueIn(scope: Scope, value: unknown): unknown {
  if (!isJsonObject(value)) return value
  if (value['$b64'] !== undefined) return bytesIn(scope, value['$b64']).toString('base64')
  return typeof value['$rev'] === 'number' ? String(scope.base + value['$rev']) : value
}

function linesOf(exchange: Exchange): Inbox {
  const inbox = new Inbox()
  let lineCount = 0
  const read = (): void => {
    const lines = exchange
      .text()
      .split('\n')
      .slice(lineCount, exchange.isEnded() ? undefined : -1)
    lineCount += lines.length
    for (const line of lines.filter((one) => one !== '')) {
      const message = parseIfJson(line)
      inbox.add(isJsonObject(message) ? message : { undecodable: line })
    }
    if (exchange.isEnded()) inbox.finish(0, 'closed')
  }
  exchange.onProgress(read)
  read()
  return inbox
}

function parseIfJson(text: string): unknown {
  try {
    return /^\s*[{[]/.test(text) ? JSON.parse(text) : text
  } catch {
    return text
  }
}
