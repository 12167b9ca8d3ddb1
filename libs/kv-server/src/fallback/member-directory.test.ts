import { expect, it } from 'vitest'
import { createMemberDirectory } from './member-directory.ts'

it('offers only client URLs of other machines, none without TLS, and keeps them while no member answers', async () => {
  const directory = createMemberDirectory({
    ownPeerUrl: 'https://10.0.0.1:2380',
    seeds: [],
    client: { fetch: () => Promise.reject(new Error('no answer')) },
    signal: new AbortController().signal,
  })
  const clientUrls = [
    'https://10.0.0.1:2379',
    'https://10.0.0.2:2379',
    'http://10.0.0.3:2379',
    'https://127.0.0.1:2379',
  ]
  const members = clientUrls.map((url, at) => ({
    id: `${at}`,
    name: '',
    peerUrls: [`https://10.0.0.${at + 1}:2380`],
    clientUrls: [url],
  }))
  await directory.refresh({ list: async () => members })
  await directory.refresh(undefined)
  expect(directory.otherClientUrls()).toEqual(['https://10.0.0.2:2379'])
})
