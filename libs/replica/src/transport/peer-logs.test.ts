import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { PeerLogLossDetector } from './peer-logs.ts'
import { openPeerLogPositionsFile } from './peer-logs-file.ts'

const first = { incarnation: 'aa', origin: '1', term: 1, index: 1 }
const between = { from: 'b', to: 'a' }

function takePart(logs: PeerLogLossDetector): PeerLogLossDetector {
  logs.note({ type: 'append-accepted', ...between, term: 3, index: 50 }, first)
  logs.note({ type: 'alive', ...between, applied: 40 }, first)
  return logs
}

it.each([
  ['a new log, however long', { incarnation: 'bb', origin: '2', term: 9, index: 99 }, true],
  ['an earlier term', { origin: '2', term: 2, index: 50 }, true],
  ['fewer entries than it had applied', { origin: '2', term: 3, index: 39 }, true],
  ['a truncated tail', { origin: '2', term: 4, index: 40 }, false],
  ['a delayed handshake of the same process', {}, false],
])('a peer that comes back with %s (%j) has lost its log: %s', (_, claimed, isLost) => {
  expect(takePart(new PeerLogLossDetector()).findLoss('b', { ...first, ...claimed }) !== undefined).toBe(isLost)
})

it('a later term does not erase the index that a peer has applied', () => {
  const logs = takePart(new PeerLogLossDetector())
  logs.note({ type: 'append-accepted', ...between, term: 4, index: 51 }, first)
  expect(logs.findLoss('b', { ...first, origin: '2', term: 4, index: 39 })).toMatchObject({ term: 4, index: 40 })
})

it('a new peer is saved at once, and later positions every five seconds', async () => {
  using write = vi.spyOn(await import('@cluster/fs'), 'writeFileAtomic').mockResolvedValue()
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const { logs } = openPeerLogPositionsFile('/nonexistent', 'a')
  for (const [round, delayMs] of [0, 5000, 5000].entries()) {
    const applied = 40 + round
    logs.note({ type: 'alive', ...between, applied }, first)
    await vi.advanceTimersByTimeAsync(delayMs)
    const text = expect.stringContaining(`"index":${applied}`)
    expect(write).toHaveBeenLastCalledWith('/nonexistent/.peer-logs', text, { mode: 0o600, fsync: true })
  }
})

it('a founder that has neither voted nor stored entries may start again with a new log', () => {
  const logs = new PeerLogLossDetector()
  logs.note({ type: 'request-pre-vote', ...between, term: 2, lastIndex: 1, lastTerm: 1 }, first)
  logs.note({ type: 'alive', ...between, applied: 1 }, first)
  expect(logs.findLoss('b', { ...first, incarnation: 'bb', origin: '2' })).toBeUndefined()
})

it('the logs of the peers are known after a restart, but not to a new log in the same directory', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'peer-logs-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  const before = openPeerLogPositionsFile(directory, 'a 11')
  takePart(before.logs)
  await before.close()
  expect(openPeerLogPositionsFile(directory, 'a 11').logs.all).toEqual({ b: { ...first, term: 3, index: 40 } })
  expect(openPeerLogPositionsFile(directory, 'a 22').logs.all).toEqual({})
})

it.each(['null', '{"b":null}', '{"b":{"term":3,"index":40}}', '{"b":'])(
  'a file with the damaged records %s refuses no peer',
  async (peers) => {
    const directory = await mkdtemp(join(tmpdir(), 'peer-logs-'))
    onTestFinished(() => rm(directory, { recursive: true }))
    await writeFile(join(directory, '.peer-logs'), `{"owner":"a","peers":${peers}}`)
    expect(openPeerLogPositionsFile(directory, 'a').logs.findLoss('b', first)).toBeUndefined()
  },
)

it.each([
  { type: 'request-vote', lastIndex: 1, lastTerm: 1, isTransfer: false },
  { type: 'vote', isGranted: true, commit: 1, commitTerm: 1 },
  { type: 'append-accepted', index: 1 },
] as const)('a peer that forgets the term of its $type has lost its log', (message) => {
  const logs = new PeerLogLossDetector()
  logs.note({ ...message, ...between, term: 2 }, first)
  expect(logs.findLoss('b', { ...first, origin: '2' })).toMatchObject({ term: 2 })
})
