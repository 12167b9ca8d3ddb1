/**
 * One member of `openStore`, with clients that write and read, and a candidate of an election. It appends what they see
 * to a file, without a buffer, because it is killed at its work.
 */
import { openSync, writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { createElection } from '@cluster/kv'
import { isKvError, type KvEntry, type OpenStoreOptions, openStore } from '@cluster/kv-server'
import { seededRandom } from '@cluster/prelude'
import type { Operation, OperationResult } from '../src/history.ts'

export type MemberSettings = {
  readonly store: OpenStoreOptions
  readonly reads: 'default' | 'local'
  readonly file: string
  /** Differs for each process of a run. */
  readonly seed: number
}

export type MemberRecord =
  /** A write is recorded as `unknown` before it is sent, and again with its outcome. */
  | { readonly kind: 'operation'; readonly operation: Operation }
  /** At `atMs`, this member's candidate had the term `token`, and its signal had not fired. */
  | { readonly kind: 'leading'; readonly member: string; readonly token: number; readonly atMs: number }
  | { readonly kind: 'leads-raft'; readonly member: string }
  | { readonly kind: 'unavailable' }

const settings: MemberSettings = JSON.parse(process.argv[2] ?? '')
const member = settings.store.id ?? ''
const random = seededRandom(settings.seed)
const descriptor = openSync(settings.file, 'a')
const record = (one: MemberRecord): void => void writeSync(descriptor, `${JSON.stringify(one)}\n`)
/** The monotonic clock, which all processes of a machine share. */
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6

// The test's end of the pipe closes even if the test is killed.
process.stdin.resume().on('end', () => process.exit(1))
const store = await openStore({
  ...settings.store,
  onFatal: (error) => {
    console.error(error)
    process.exit(1)
  },
})
const reader = settings.reads === 'local' ? store.local : store
let count = 0
setInterval(() => store.status.isLeader && record({ kind: 'leads-raft', member }), 100)

/** Reads a key, and half of the time replaces the value that it has read. */
async function readAndSwap(): Promise<void> {
  const key = `/keys/${Math.floor(random.next() * 3)}`
  const note = (startMs: number, outcome: OperationResult, write?: Pick<Operation, 'value' | 'expected'>): void =>
    record({ kind: 'operation', operation: { key, ...write, member, startMs, endMs: nowMs(), outcome } })
  const listed = async (): Promise<KvEntry | undefined> =>
    (await reader.range('/keys')).entries.find((entry) => entry.key === key)

  const readMs = nowMs()
  const entry = await (random.next() < 0.5 ? reader.get(key) : listed())
  const saw = entry && { value: entry.value, index: entry.revision }
  note(readMs, { kind: 'read', index: saw?.index ?? 0, saw })
  if (random.next() < 0.5) return

  const write = { value: `${settings.seed}-${count++}`, expected: saw?.value }
  const writeMs = nowMs()
  note(writeMs, { kind: 'unknown' }, write)
  const onlyIf = saw === undefined ? ({ kind: 'absent' } as const) : ({ kind: 'value', value: saw.value } as const)
  const result = await store.put(key, write.value, { onlyIf })
  if (result.ok) return note(writeMs, { kind: 'written', index: result.value, saw }, write)
  const { revision = 0, value = '' } = result.error.found ?? {}
  note(writeMs, { kind: 'refused', index: revision, found: value }, write)
}

async function runClient(): Promise<never> {
  for (;;) {
    await readAndSwap().catch((error: unknown) => {
      if (!isKvError(error) || (error.code !== 'kv/unavailable' && error.code !== 'kv/timeout')) throw error
      if (error.code === 'kv/unavailable') record({ kind: 'unavailable' })
    })
    await sleep(random.next() * 20)
  }
}

async function runCandidate(): Promise<never> {
  const election = createElection(store, '/election/leader', { ttlSeconds: 1 })
  for (;;) {
    const { token, signal, close } = await election.campaign(member)
    const untilMs = nowMs() + random.next() * 3000
    // The time is taken before the signal is checked, so a pause in between cannot make the term look longer.
    for (let atMs = nowMs(); !signal.aborted && atMs < untilMs; atMs = nowMs()) {
      record({ kind: 'leading', member, token, atMs })
      await sleep(10)
    }
    await close()
    await sleep(50)
  }
}

await Promise.all([runClient(), runClient(), runCandidate()])
