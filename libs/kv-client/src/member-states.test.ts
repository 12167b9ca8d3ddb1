import { serve } from '@cluster/http'
import { expect, it, onTestFinished } from 'vitest'
import { connectEtcd } from './connect-etcd.ts'

/** A server that answers these paths with JSON, and all others with 404. */
async function startServer(answers: Record<string, unknown> = {}) {
  const headers: unknown[] = []
  const listener = await serve(
    async (request) => {
      headers.push(...request.headers.map(([name]) => name.toLowerCase()))
      const answer = answers[request.target] ?? answers[request.path]
      return answer === undefined ? { status: 404 } : { status: 200, body: JSON.stringify(answer) }
    },
    { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } },
  )
  onTestFinished(() => listener.close(0))
  return { url: listener.url, answers, headers }
}

const listed = (id: string, ...clientURLs: string[]) => ({ id, name: id, peerURLs: [`http://${id}:2380`], clientURLs })

async function read(endpoint: string) {
  await using store = connectEtcd({ endpoints: [endpoint], username: 'root', password: 'secret' })
  return await store.memberStates()
}

it("finds kvd's leader, learners, silent members and problems through one endpoint, and sends no password", async () => {
  const [a, b, c] = [await startServer(), await startServer(), await startServer()]
  const status = { leader: 'a', voters: ['a', 'c'], problems: [] }
  const peerProblems = [{ about: 'c', text: 'c is not reached' }]
  a.answers['/v2/members'] = { members: [listed('a', a.url), listed('b', c.url, b.url), listed('c', c.url)] }
  a.answers['/status'] = { ...status, member: 'a', appliedIndex: 9, problems: ['c is not reached'], peerProblems }
  b.answers['/status'] = { ...status, member: 'b', appliedIndex: 2, stall: 'log' }
  expect(await read(a.url)).toMatchObject([
    { id: 'a', leads: true, votes: true, behind: 0, problems: ['c is not reached'], peerProblems },
    { id: 'b', leads: false, votes: false, behind: 7, stall: 'log' },
    { id: 'c', leads: false, votes: true, behind: undefined },
  ])
  expect([a, b, c].flatMap(({ headers }) => headers)).not.toContain('authorization')
})

it("reports etcd's failed health check, and asks the endpoint itself if the members cannot be reached", async () => {
  const silent = await startServer()
  const proxy = await startServer({
    '/v2/members': { members: [listed('a', silent.url)] },
    '/health': { health: 'false', reason: 'ALARM NOSPACE' },
  })
  expect(await read(proxy.url)).toMatchObject([
    {
      peerUrls: [proxy.url],
      votes: true,
      behind: 0,
      problems: [expect.stringMatching(/^its health check fails: ALARM NOSPACE; .*etcdctl alarm disarm/)],
    },
  ])
})

/** Three members of which this client reaches only `a`. Nothing listens on port 1. */
async function readThroughOne(answers: Record<string, unknown>) {
  const a = await startServer(answers)
  const blocked = ['b', 'c'].map((id) => listed(id, 'http://127.0.0.1:1'))
  a.answers['/v2/members'] = { members: [listed('a', a.url), ...blocked] }
  return (await read(a.url)).slice(1)
}
const follower = { member: 'a', leader: 'b', appliedIndex: 9, voters: ['a', 'b', 'c'], problems: [] }

it('gives a member that it cannot reach the state that another member sees', async () => {
  const members = [
    { id: 'b', leads: true, behind: 0, problems: ['slow disk'] },
    { id: 'c', leads: false, silence: 'certificate' },
  ]
  expect(await readThroughOne({ '/status': follower, '/status?members': { members } })).toMatchObject([
    { id: 'b', leads: true, behind: 0, problems: ['slow disk'], unreachedPort: 1 },
    { id: 'c', behind: undefined, silence: 'certificate' },
  ])
})

it.each([
  ['follows a leader', { '/status': follower }, [1, 1]],
  ['misses one of them too', { '/status': { ...follower, peerProblems: [{ about: 'c', text: '' }] } }, [1, undefined]],
  ['has no leader', { '/status': { ...follower, leader: undefined } }, [undefined, undefined]],
  ['is stalled', { '/status': { ...follower, stall: 'no-leader' } }, [undefined, undefined]],
  ['is the only voter', { '/status': { ...follower, voters: ['a'] } }, [undefined, undefined]],
  ['is an unhealthy etcd', { '/health': { health: 'false' } }, [undefined, undefined]],
  ['is a healthy etcd', { '/health': { health: 'true' } }, [1, 1]],
])('infers the state of two silent members from one without that view, which %s', async (_, answers, ports) => {
  expect((await readThroughOne(answers)).map(({ unreachedPort }) => unreachedPort)).toEqual(ports)
})

it('does not count a silent etcd as working if the quorum does not need it', async () => {
  const a = await startServer({ '/health': { health: 'true' } })
  a.answers['/v2/members'] = { members: [listed('a', a.url), listed('b', a.url), listed('c', 'http://127.0.0.1:1')] }
  expect((await read(a.url)).map(({ behind }) => behind)).toEqual([0, 0, undefined])
})

it('fails if nothing answers a health check', async () => {
  await expect(read((await startServer()).url)).rejects.toMatchObject({ code: 'kv/unavailable' })
})
