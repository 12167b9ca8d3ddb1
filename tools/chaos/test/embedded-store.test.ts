/** Three processes with `openStore`, real threads, disks and sockets, while they are killed, paused and cut off. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { seededRandom } from '@cluster/prelude'
import { type BuiltEntries, buildEntries } from '@cluster/testing/support/build-entries'
import { openMemberLinks } from '@cluster/testing/support/member-links'
import { firstSeed, sampleSize } from '@cluster/testing/support/sample-size'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { checkHistory, type Operation } from '../src/history.ts'
import type { MemberRecord, MemberSettings } from './embedded-member.ts'

const ids = ['a', 'b', 'c']
const faults = ['isolate', 'kill', 'pause', 'mute', 'cut-one-link'] as const
type Fault = (typeof faults)[number]
type Leading = Extract<MemberRecord, { kind: 'leading' }>

let built: BuiltEntries
beforeAll(async () => {
  const worker = '../../../libs/kv-server/src/worker.ts'
  built = await buildEntries(import.meta.url, { member: './embedded-member.ts', worker })
})
afterAll(() => built[Symbol.asyncDispose]())

const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6

/** Runs the faults in turn, and returns all records. Before and after each fault, every member must have written. */
async function runFaults(reads: MemberSettings['reads'], plan: readonly Fault[]): Promise<readonly MemberRecord[]> {
  const folder = await mkdtemp(join(tmpdir(), 'embedded-store-'))
  await using links = await openMemberLinks(ids)
  const random = seededRandom(firstSeed)
  const running = new Map<string, ChildProcess>()
  const files: string[] = []
  const start = (id: string): void => {
    const store = {
      ...{ dir: join(folder, id), id, members: links.members, listen: links.listenOf(id) },
      ...{
        workerFile: built.file('worker'),
        segmentSizeBytes: 2 ** 20,
        snapshots: { entryCount: 500, entriesKept: 50 },
      },
      ...{ timing: { heartbeatMs: 50, electionMs: 300 }, proposalTimeoutMs: 1000 },
    }
    const file = join(folder, `records-${files.length}`)
    const settings: MemberSettings = { store, reads, file, seed: firstSeed * 10_000 + files.push(file) }
    const args = [built.file('member'), JSON.stringify(settings)]
    running.set(id, spawn(process.execPath, args, { stdio: ['pipe', 'inherit', 'inherit'] }))
  }
  const kill = async (child: ChildProcess | undefined): Promise<void> => {
    if (child?.kill('SIGKILL') === true) await once(child, 'exit')
  }
  const records: MemberRecord[] = []
  const lineCounts = new Map<string, number>()
  const collect = async (): Promise<readonly MemberRecord[]> => {
    for (const file of files) {
      const lines = (await readFile(file, 'utf8').catch(() => '')).split('\n').slice(lineCounts.get(file) ?? 0, -1)
      lineCounts.set(file, (lineCounts.get(file) ?? 0) + lines.length)
      for (const line of lines) records.push(JSON.parse(line))
    }
    return records
  }
  /** Waits until each of the members has written, and a candidate among them has led. Returns that candidate. */
  const untilWorking = async (members: readonly string[]): Promise<string> => {
    const [sinceMs, from] = [nowMs(), records.length]
    for (; nowMs() < sinceMs + 60_000; await sleep(100)) {
      expect([...running.values()].map(({ exitCode }) => exitCode)).toEqual(ids.map(() => null))
      const recent = (await collect()).slice(from)
      const writers = operationsOf(recent).filter(
        ({ startMs, outcome }) => startMs > sinceMs && outcome.kind === 'written',
      )
      const leader = leadingOf(recent).findLast(({ atMs, member }) => atMs > sinceMs && members.includes(member))
      if (leader !== undefined && members.every((id) => writers.some(({ member }) => member === id)))
        return leader.member
    }
    throw new Error(`seed ${firstSeed}: the members ${members.join(', ')} do not write, or elect no leader`)
  }

  try {
    ids.forEach(start)
    for (const [round, fault] of plan.entries()) {
      const elected = await untilWorking(ids)
      // In turn the leader of the election and Raft's leader: they have the most to lose.
      const raftLeader = records.findLast((one) => one.kind === 'leads-raft')?.member
      const victim = round % 2 === 0 ? elected : (raftLeader ?? elected)
      const others = ids.filter((id) => id !== victim)
      if (fault === 'kill') await kill(running.get(victim))
      else if (fault === 'pause') running.get(victim)?.kill('SIGSTOP')
      else if (fault === 'isolate') links.isolate(victim)
      else if (fault === 'mute') links.cut((from) => from === victim)
      else links.cut((from, to) => ![from, to].includes(others[0] ?? ''))
      // Longer than the TTL of the election, and than the time after which a call fails.
      await sleep(1200 + random.next() * 800)
      if (fault !== 'cut-one-link') await untilWorking(others)
      if (fault === 'kill') start(victim)
      running.get(victim)?.kill('SIGCONT')
      links.heal()
    }
    await untilWorking(ids)
  } finally {
    await Promise.all([...running.values()].map(kill))
    await collect()
    await rm(folder, { recursive: true })
  }
  return records
}

const leadingOf = (records: readonly MemberRecord[]): Leading[] => records.filter((one) => one.kind === 'leading')

/** The operations, with the last record of each write. */
function operationsOf(records: readonly MemberRecord[]): readonly Operation[] {
  const all = records.flatMap((one) => (one.kind === 'operation' ? [one.operation] : []))
  return [...new Map(all.map((operation, at) => [operation.value ?? at, operation])).values()]
}

/** A history is linearizable if that of each key is (Herlihy and Wing, 1990, theorem 1). */
const findViolations = (history: readonly Operation[]): readonly string[] =>
  [...new Set(history.map(({ key }) => key))].flatMap((key) => checkHistory(history.filter((one) => one.key === key)))

/** In order of time the tokens must not fall, and each has one holder. Two terms that overlap break that. */
function findSecondLeaders(leading: readonly Leading[]): readonly string[] {
  const inOrder = leading.toSorted((one, other) => one.atMs - other.atMs)
  return inOrder.flatMap((one, at) => {
    const before = inOrder[at - 1] ?? one
    const isRight = one.token > before.token || (one.token === before.token && one.member === before.member)
    return isRight ? [] : [`${JSON.stringify(one)} after ${JSON.stringify(before)}`]
  })
}

const rounds = Number(process.env['EMBEDDED_STORE_FAULTS'] ?? sampleSize(30))

it('with kills, pauses and partitions, the default reads are linearizable and an election never has two leaders', {
  timeout: 120_000 + rounds * 20_000,
}, async ({ annotate }) => {
  const plan = Array.from({ length: rounds }, (_, round) => faults[round % faults.length] ?? 'kill')
  const records = await runFaults('default', plan)
  const [history, leading] = [operationsOf(records), leadingOf(records)]
  expect(findViolations(history), `seed ${firstSeed}`).toEqual([])
  expect(findSecondLeaders(leading), `seed ${firstSeed}`).toEqual([])
  const countOf = (kind: string): number => history.filter(({ outcome }) => outcome.kind === kind).length
  const terms = new Set(leading.map(({ token }) => token)).size
  const unavailable = records.filter(({ kind }) => kind === 'unavailable').length
  const outcomes = ['read', 'written', 'refused', 'unknown'].map((kind) => `${countOf(kind)} ${kind}`)
  await annotate(`${rounds} faults, ${outcomes.join(', ')}, ${unavailable} unavailable, ${terms} terms`)
})

it('the checker finds the stale reads of store.local', { timeout: 120_000 }, async () => {
  const violations = findViolations(operationsOf(await runFaults('local', ['isolate'])))
  expect(violations).toContainEqual(expect.stringContaining('missed one that had ended before it began'))
})

it('the checker finds two terms that overlap', () => {
  const at = (atMs: number, member: string, token: number): Leading => ({ kind: 'leading', member, token, atMs })
  expect(findSecondLeaders([at(1, 'a', 5), at(3, 'a', 5), at(4, 'b', 7)])).toEqual([])
  expect(findSecondLeaders([at(1, 'a', 5), at(3, 'a', 5), at(2, 'b', 7)])).toHaveLength(1)
})
