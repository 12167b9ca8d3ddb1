import { Readable } from 'node:stream'
import { type HttpClient, serveFrameStreams } from '@cluster/http'
import { emptyConfiguration } from '@cluster/raft/internal'
import { expect, it, onTestFinished } from 'vitest'
import { assertQuorumIsLost, probeOtherMembers } from './probe-cluster.ts'

/** A peer port that reports `leader` in its status. */
async function serveStatus(id: string, leader: string | undefined, clusterId: string) {
  const listener = await serveFrameStreams({
    listen: { kind: 'tcp', host: '127.0.0.1', port: 0 },
    protocol: 'cluster-peer',
    frameBytesMax: 1000,
    receive: () => ({ kind: 'refuse', status: 503, reason: 'only the status is served' }),
    answer: () => ({
      headers: { 'X-Cluster': clusterId },
      body: JSON.stringify({ leader, term: 2, commit: 9, applied: 9, lastIndex: 10, voters: [] }),
    }),
  })
  onTestFinished(() => listener.close(0))
  return { id, peerUrls: [listener.url] }
}

it.each([
  ['refused if another member leads', { b: 'b' }, 'c1', 'replica/cluster-alive'],
  ['refused if the others can elect a leader', { b: undefined, c: undefined }, 'c1', 'replica/cluster-alive'],
  ['refused if a member that was promoted meanwhile leads', { learner: 'learner' }, 'c1', 'replica/cluster-alive'],
  ['allowed if a learner still names a leader that is gone', { learner: 'b' }, 'c1', undefined],
  ['allowed if only a minority of the voters and a learner run', { c: undefined, learner: 'b' }, 'c1', undefined],
  ['allowed if the members that answer belong to another cluster', { b: 'b', c: 'b' }, 'c2', undefined],
])('a forced new cluster is %s', async (_, leaders, clusterId, code) => {
  const members = await Promise.all(Object.entries(leaders).map(([id, leader]) => serveStatus(id, leader, clusterId)))
  const configuration = { ...emptyConfiguration, voters: ['a', 'b', 'c'], learners: ['learner'] }
  const view = { self: 'a', clusterId: 'c1', configuration, members, removed: [], rendered: '[]' }
  expect(await assertQuorumIsLost(view, 10).catch((error) => error.code)).toBe(code)
})

it.each([
  ['half of four voters run', 'bc', { commit: 10, lastIndex: 10 }, undefined],
  ['three of four voters run', 'bcd', { commit: 10, lastIndex: 10 }, 'replica/cluster-alive'],
  ['another member has a longer uncommitted tail', 'b', { commit: 10, lastIndex: 11 }, undefined],
  ['another member has committed more', 'b', { commit: 11, lastIndex: 11 }, 'replica/cluster-alive'],
])('a forced new cluster at entry 10 asks all URLs of the others, and finds that %s', async (_, running, log, code) => {
  const fetch: HttpClient['fetch'] = async ({ url }) => {
    if (![...running].some((id) => url === `http://${id}:2/status`)) throw new Error('not reached')
    const body = Readable.from([Buffer.from(JSON.stringify({ term: 2, applied: 9, voters: [], ...log }))])
    return { status: 200, headers: [['x-cluster', 'c1']], body, discard: () => undefined }
  }
  const voters = [...'abcd']
  const members = voters.map((id) => ({ id, peerUrls: [`http://${id}:1`, `http://${id}:2`] }))
  const configuration = { ...emptyConfiguration, voters }
  const view = { self: 'a', clusterId: 'c1', configuration, members, removed: [], rendered: '[]' }
  expect(await probeOtherMembers(view, 10, { fetch }).catch((error) => error.code)).toBe(code)
})
