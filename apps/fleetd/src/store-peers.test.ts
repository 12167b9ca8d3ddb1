import { createServer } from 'node:http'
import { deriveMemberAndClusterId } from '@cluster/kv-server/internal'
import { silentLogger } from '@cluster/prelude'
import { freePort } from '@cluster/testing/support/free-port'
import { expect, it } from 'vitest'
import { findOwnPeer, resolveMembership } from './store-peers.ts'

const peers = ['10.0.0.1:2380', 'https://10.0.0.2:2380', '[fd00::3]:2380']
const urls = ['http://10.0.0.1:2380', 'https://10.0.0.2:2380', 'http://[fd00::3]:2380']
const waiting = {
  log: silentLogger,
  clock: { monotonicMs: () => 0, sleep: async () => {} },
  signal: new AbortController().signal,
}

it.each([
  ['an address of this machine', '', ['127.0.0.1', '10.0.0.2'], urls[1]],
  ['one in brackets', '', ['fd00::3'], urls[2]],
  ['peer_address', '10.0.0.1:2380', ['127.0.0.1'], urls[0]],
])('a fleetd finds itself among its peers by %s', (_, peerAddress, addresses, own) => {
  expect(findOwnPeer({ peers, peerAddress }, addresses)).toEqual({ own, urls })
})

it.each([
  ['none is', '', ['10.0.0.9']],
  ['not 10.0.0.9:2380', '10.0.0.9:2380', ['10.0.0.1']],
  ['http://10.0.0.1:2380 and https://10.0.0.2:2380 are', '', ['10.0.0.1', '10.0.0.2']],
])('or says what is wrong: %s', (words, peerAddress, addresses) => {
  expect(() => findOwnPeer({ peers, peerAddress }, addresses)).toThrow(words)
})

it('bootstrapping members can start one after the other without waiting for each other', async () => {
  const port = await freePort()
  const found = [`http://127.0.0.1:${port}`, 'http://127.0.0.2:2380']
  const [first = '', own = ''] = found
  const listen = { kind: 'tcp', host: '127.0.0.2', port: 2380 } as const
  /** What the first says, of a cluster that these have founded. */
  const joinsWhen = async (founders: readonly string[]) => {
    const ids = founders.map((url) =>
      deriveMemberAndClusterId({ peerUrls: [url], clusterToken: 'fleet', founders: founders.map((one) => [one]) }),
    )
    const members = founders.map((url, index) => `{"id":${BigInt(`0x${ids[index]?.memberId}`)},"peerURLs":["${url}"]}`)
    await using server = createServer((_, answer) =>
      answer.setHeader('X-Etcd-Cluster-Id', ids[0]?.clusterId ?? '').end(`[${members.join()}]`),
    )
    await new Promise<void>((resolve) => void server.listen(port, '127.0.0.1', resolve))
    const { member } = await resolveMembership(
      { storeDir: '/nowhere', trustDir: '' },
      'second',
      { own, urls: found, listen, tls: undefined, onlyJoins: false },
      waiting,
    )
    server.closeAllConnections()
    return member?.joins?.members.length
  }
  expect(await joinsWhen([first, own])).toBe(undefined)
  expect(await joinsWhen([first, own, 'http://127.0.0.3:2380'])).toBe(3)
})

it('a joining member waits while its peers are down, list its old identity, or do not list it, and logs each state once', async () => {
  const [port, own] = [await freePort(), 'http://127.0.0.2:2380']
  const listed = (id: number, name: string): string => JSON.stringify([{ id, name, peerURLs: [own] }])
  const answers = ['', '', listed(1, 'before'), '[]', '[]', listed(2, '')]
  await using server = createServer((_, answer) => answer.setHeader('X-Etcd-Cluster-Id', '7').end(answers.shift()))
  await new Promise<void>((resolve) => void server.listen(port, '127.0.0.1', resolve))
  const hints: unknown[] = []
  const { member } = await resolveMembership(
    { storeDir: '/nowhere', trustDir: '' },
    'second',
    {
      own,
      urls: [`http://127.0.0.1:${port}`, own],
      listen: { kind: 'tcp', host: '127.0.0.2', port: 2380 },
      tls: undefined,
      onlyJoins: true,
    },
    { ...waiting, log: { ...silentLogger, warn: (_, fields) => void hints.push(fields?.['hint']) } },
  )
  expect(member?.joins?.memberId).toBe('2')
  expect(hints).toEqual(
    ['start the other members', 'store remove', 'store add'].map((words) => expect.stringContaining(words)),
  )
})
