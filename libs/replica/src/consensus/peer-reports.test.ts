import { expect, it } from 'vitest'
import { createTestCluster } from '../../test/test-context.ts'
import { PeerReportExchange } from './peer-reports.ts'

function open() {
  const { follower } = createTestCluster()
  const reports = new PeerReportExchange(follower.context)
  const exchange = (applied = 5): readonly string[] => {
    reports.publish({ applied, skewMs: 0 }, ['a', 'c'])
    return follower.sent.splice(0).map(({ to }) => to)
  }
  return { ...follower, reports, exchange }
}

const alive = { type: 'alive', from: 'a', to: 'b', skewMs: 0 } as const

it('holds an unchanged report to the leader until a heartbeat is answered, and for one second at most', () => {
  const { reports, exchange, sent } = open()
  expect([exchange(), exchange(), exchange(), exchange(6), exchange(6)].map(String)).toEqual([
    'a,c',
    'c',
    'a,c',
    'a,c',
    'c',
  ])
  reports.noteHeartbeatTo('a')
  reports.noteHeartbeatTo('a')
  expect(sent).toMatchObject([{ to: 'a', applied: 6 }])
})

it.each([
  [{ skewMs: 30 }, 1],
  [{ skewMs: 300 }, 2],
  [{ hash: { version: 1, index: 4, value: 7 } }, 2],
])("wakes the apply thread for a peer's report with %j only if that is news", (change, wakeUps) => {
  const { reports, notified, notifiedQuietly } = open()
  reports.hear(alive)
  reports.hear({ ...alive, ...change })
  expect(notified).toHaveLength(wakeUps)
  expect([...notified, ...notifiedQuietly]).toMatchObject([{ skewMs: 0 }, change])
})

it.each([
  ['its leader has the same time', { timeMs: 9050 }, 0, true],
  ['its leader has another time', { timeMs: 9200 }, 0, false],
  ['its leader sends no time', {}, 0, false],
  ['only a follower has the same time', { from: 'c', timeMs: 9000 }, 0, false],
  ['its leader had the same time two seconds ago', { timeMs: 9000 }, 20, false],
])('knows whether the clock is confirmed if %s', (_, fields, ticks, isConfirmed) => {
  const { reports, tick } = open()
  reports.setClusterTime(9000)
  reports.hear({ ...alive, ...fields })
  tick({ tick: () => undefined }, ticks)
  expect(reports.isClockConfirmed).toBe(isConfirmed)
})
