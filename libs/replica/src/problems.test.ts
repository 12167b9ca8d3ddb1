import { silentLogger } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { findClockSkewProblems, HealthProblemTracker } from './problems.ts'

function open() {
  const lines: string[] = []
  const keep = (line: string): void => void lines.push(line)
  return { lines, problems: new HealthProblemTracker({ ...silentLogger, warn: keep, info: keep }) }
}

it('a problem that comes and goes is one line, and one more when it stays away', () => {
  const { lines, problems } = open()
  for (let second = 0; second < 20; second += 1) {
    if (second % 2 === 0) problems.note({ disk: 'slow disk' })
    problems.passSecond()
    expect(problems.texts).toEqual(['slow disk'])
  }
  for (let second = 0; second < 5; second += 1) problems.passSecond()
  expect([problems.texts, lines]).toEqual([[], ['slow disk', 'a problem is over']])
})

it('particulars that keep changing do not fill the log', () => {
  const { lines, problems } = open()
  for (let count = 1; count <= 100; count += 1) problems.note({ stranger: `stranger: ${count}` })
  expect([problems.texts, lines.length]).toEqual([['stranger: 100'], 4])
})

it('a problem that is about another member names that member', () => {
  const { problems } = open()
  problems.note({
    'member b': 'not reached',
    'behind c': 'gets a snapshot',
    behind: 'fetches a snapshot',
    disk: 'slow',
  })
  expect(problems.aboutPeers.map(({ about }) => about)).toEqual(['b', 'c'])
})

it.each([
  [0, 0, 0, undefined],
  [29_000, undefined, 0, undefined],
  [60_000, 60_000, 60_000, undefined],
  [60_000, 0, 0, 'the clock of this machine is 1 min ahead of'],
  [-60_000, undefined, 0, 'the clock of this machine is 1 min behind'],
  [0, 60_000, 0, "the cluster's time is 1 min behind"],
  [0, -60_000, 0, "the cluster's time is 1 min ahead of"],
])(
  'an own skew of %i ms, a majority at %s and a reset to %i give the problem: %s',
  (ownMs, majorityMs, offsetMs, text) =>
    expect(findClockSkewProblems({ ownMs, majorityMs }, offsetMs)['clock']).toEqual(
      text && expect.stringContaining(text),
    ),
)
