import { type HttpClient, HttpError, type HttpErrorCode } from '@cluster/http'
import { expect, it } from 'vitest'
import { explainMissingQuorum, probeMembers } from './member-probe.ts'

const member = (id: string) => ({ id, name: id, peerUrls: [`https://${id}:2380`], votes: true, leads: false })

it.each<[HttpErrorCode, HttpErrorCode | 'answers', string | undefined]>([
  ['http/tls', 'http/tls', 'certificate'],
  ['http/connection-reset', 'answers', 'certificate'],
  ['http/connection-refused', 'http/tls', 'certificate'],
  ['http/connection-refused', 'answers', 'no-store'],
  ['http/connection-refused', 'http/connection-refused', undefined],
  ['http/connection-reset', 'http/connection-refused', undefined],
  ['http/connect-timeout', 'answers', undefined],
])('a member with %s at its peer port, and %s at its join port, has the silence %s', async (peer, join, silence) => {
  const fetch: HttpClient['fetch'] = async ({ url }) => {
    const outcome = url.includes(':2381/') ? join : peer
    if (outcome !== 'answers') throw new HttpError(outcome, url)
    return { status: 503, headers: [], body: (async function* () {})(), discard: () => undefined }
  }
  const { states, failed } = await probeMembers([member('a')], { fetch })
  expect([states[0]?.silence, [...failed]]).toEqual([silence, ['a']])
})

it('a store that waits names the members that are missing from its quorum, or the clocks', () => {
  const [silent, refusing] = [member('a'), { ...member('b'), silence: 'certificate' } as const]
  expect(explainMissingQuorum([], 0)).toBeUndefined()
  expect(explainMissingQuorum([silent, { ...member('b'), behind: 0 }], 0)).toBeUndefined()
  expect(explainMissingQuorum([silent], 0)?.message).toContain('no answer from https://a:2380')
  expect(explainMissingQuorum([silent, refusing], 0)?.hint).toContain('compare the clocks: here it is 1970-01-01')
})
