import { createServer } from 'node:http'
import { silentLogger } from '@cluster/prelude'
import { freePort } from '@cluster/testing/support/free-port'
import { expect, it } from 'vitest'
import { findOwnPeer, resolveMembership } from './store-peers.ts'

const waiting = {
  log: silentLogger,
  clock: { monotonicMs: () => 0, sleep: async () => {} },
  signal: new AbortController().signal,
}

it('a member is the entry of peers that peer_address names', () => {
  const peers = ['https://10.0.0.1:2380', 'https://[fd00::2]:2380']
  expect(findOwnPeer({ peers, peerAddress: 'https://[fd00::2]:2380' })).toEqual({ own: peers[1], urls: peers })
  for (const peerAddress of ['', 'https://10.0.0.9:2380'])
    expect(() => findOwnPeer({ peers, peerAddress })).toThrow('is none of peers')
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
    ['start the other members', 'cluster rejoin', 'cluster rejoin'].map((words) => expect.stringContaining(words)),
  )
})
