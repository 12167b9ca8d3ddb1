/** Real processes contend for one lock, while they and the members of a real store are killed and paused. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { systemClock } from '@cluster/prelude'
import { buildEntries } from '@cluster/testing/support/build-entries'
import { freePort } from '@cluster/testing/support/free-port'
import { sampleSize } from '@cluster/testing/support/sample-size'
import { expect, onTestFinished } from 'vitest'

const ttlSeconds = 3
const contenderCount = Math.max(8, sampleSize(20))

/** From the first to the last moment at which a holder saw its signal unfired. */
type Term = { readonly token: number; readonly child: ChildProcess; readonly firstMs: number; lastMs: number }

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode === null && child.signalCode === null && child.kill('SIGKILL')) await once(child, 'close')
}

/**
 * Expects that no two contenders hold the lock together, and that its tokens only rise. `command` starts a member.
 * `pausesOneMember` includes the faults that pause a single member for longer than the TTL.
 */
export async function contendForLock(
  command: readonly string[],
  api: 'v2' | 'v3',
  { pausesOneMember = true } = {},
): Promise<void> {
  const [program = '', ...first] = command
  await using built = await buildEntries(import.meta.url, { contender: './lock-contender.ts' })
  const folder = await mkdtemp(join(tmpdir(), 'cluster-locks-'))
  const children: ChildProcess[] = []
  onTestFinished(async () => {
    await Promise.all(children.map(kill))
    await rm(folder, { recursive: true, force: true })
  })

  const urls: string[] = []
  while (urls.length < 6) urls.push(`http://127.0.0.1:${await freePort()}`)
  const [endpoints, peers] = [urls.slice(0, 3), urls.slice(3)]
  const startMember = (at: number): ChildProcess => {
    const flags = {
      name: `m${at}`,
      'data-dir': join(folder, `m${at}`),
      'listen-client-urls': endpoints[at],
      'advertise-client-urls': endpoints[at],
      'listen-peer-urls': peers[at],
      'initial-advertise-peer-urls': peers[at],
      'initial-cluster': peers.map((url, one) => `m${one}=${url}`).join(),
    }
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
    const child = spawn(program, [...first, ...args], { stdio: 'ignore' })
    children.push(child)
    return child
  }
  const members = [0, 1, 2].map(startMember)

  const terms: Term[] = []
  const crashes: string[] = []
  let [started, ready] = [0, 0]
  const startContender = (): void => {
    const args = [built.file('contender'), api, started++ % 2 ? 'lock' : 'election', String(ttlSeconds), ...endpoints]
    const child = spawn(process.execPath, args)
    children.push(child)
    child.stdin.on('error', () => undefined)
    child.stderr.on('data', (chunk) => crashes.push(String(chunk)))
    createInterface(child.stdout).on('line', (line) => {
      const [token = 0, atMs] = line.split(' ').map(Number)
      const term = terms.findLast((one) => one.child === child && one.token === token)
      if (atMs === undefined) ready++
      else if (term === undefined) terms.push({ token, child, firstMs: atMs, lastMs: atMs })
      else term.lastMs = atMs
    })
  }
  const until = (what: string, holds: () => boolean): Promise<void> =>
    expect.poll(holds, { message: `${what} ${crashes}`, timeout: 120_000, interval: 20 }).toBe(true)
  const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6
  /** The holder that is the first to report after this call. */
  const nextReport = async (): Promise<Term> => {
    const sinceMs = nowMs()
    await until('a holder', () => terms.some(({ lastMs }) => lastMs > sinceMs))
    return terms.reduce((one, other) => (other.lastMs > one.lastMs ? other : one))
  }
  const successorOf = ({ token }: Term) => until('the next holder', () => terms.some((term) => term.token > token))
  const outage = (ttls: number) => systemClock.sleep(ttls * ttlSeconds * 1000)
  const pauseMembers = async (some: readonly number[], ttls: number): Promise<void> => {
    for (const at of some) members[at]?.kill('SIGSTOP')
    await outage(ttls)
    for (const at of some) members[at]?.kill('SIGCONT')
  }
  const restartMembers = async (some: readonly number[], ttls: number): Promise<void> => {
    await Promise.all(some.flatMap((at) => members[at] ?? []).map(kill))
    await outage(ttls)
    for (const at of some) members[at] = startMember(at)
  }
  const release = async (term: Term): Promise<void> => {
    term.child.stdin?.write('release\n')
    await successorOf(term)
  }

  const faults: readonly ((holder: Term) => Promise<void>)[] = [
    async (holder) => {
      await kill(holder.child)
      startContender()
      await successorOf(holder)
    },
    async (holder) => {
      holder.child.kill('SIGSTOP')
      await successorOf(holder)
      holder.child.stdin?.write('look\n')
      holder.child.kill('SIGCONT')
    },
    () => pauseMembers([0, 1, 2], 0.4),
    () => pauseMembers([0, 1, 2], 1.5),
    () => restartMembers([0, 1, 2], 0),
    // One of the three is the store's leader.
    ...[0, 1, 2].map((at) => () => restartMembers([at], 0.7)),
    ...(pausesOneMember ? [0, 1, 2] : []).map((at) => () => pauseMembers([at], 1.5)),
    async (holder) => {
      // The release and the waiters' writes time out, and are applied later.
      const paused = pauseMembers([0, 1, 2], 0.7)
      holder.child.stdin?.write('release\n')
      await paused
    },
  ]

  while (started < contenderCount) startContender()
  await until('all contenders', () => ready === contenderCount)
  for (let round = 0; round < sampleSize(2); round++) {
    for (const fault of faults) {
      await fault(await nextReport())
      for (let count = 0; count < 3; count++) await release(await nextReport())
    }
  }
  await Promise.all(children.toReversed().map(kill))

  const inOrder = terms.toSorted((one, other) => one.firstMs - other.firstMs)
  const violations = inOrder.flatMap(({ token, firstMs }, at) =>
    inOrder
      .slice(0, at)
      .filter((earlier) => earlier.token >= token || earlier.lastMs >= firstMs)
      .map((earlier) => `${earlier.token} was held until ${earlier.lastMs}, and ${token} from ${firstMs}`),
  )
  expect({ violations, crashes }, api).toEqual({ violations: [], crashes: [] })
  expect(new Set(terms.map(({ child }) => child)).size).toBeGreaterThan(3)
}
