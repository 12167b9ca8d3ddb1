/** The KV service between the wire and the store: every field, the pages of large ranges, and the limits of size. */
import { type EtcdApi, type EtcdRequestInit, keyValue } from '@cluster/etcd-api'
import type { RangeRequest } from '@cluster/kv-store'
import { describe, expect, it, vi } from 'vitest'
import { defaultV3Settings, messageBytesMaxOf, v3SettingsOf } from '../../src/v3/settings.ts'
import { all, bytes, nextTurn, open } from './open-api.ts'

const at = { timeMs: 0 }
const [key, rangeEnd] = [bytes('a\xff'), bytes('b\x80')]
const keys = { key: 'a\xff', rangeEnd: 'b\x80' }

async function submittedBy(ask: (api: EtcdApi) => Promise<unknown>): Promise<unknown> {
  const { api, replica } = open()
  const submits = vi.spyOn(replica.v3, 'submit')
  await ask(api).catch(() => undefined)
  return submits.mock.calls[0]?.[0]
}

describe('the store gets', () => {
  const numbers = {
    limit: 1,
    revision: 2,
    minModRevision: 3,
    maxModRevision: 4,
    minCreateRevision: 5,
    maxCreateRevision: 6,
  }
  const only = (flag: string, flags: string[]) => Object.fromEntries(flags.map((one) => [one, one === flag]))
  const rangeFlags = ['serializable', 'keysOnly', 'countOnly']
  const putFlags = ['prevKv', 'ignoreValue', 'ignoreLease']
  const put = { value: bytes('v'), lease: -(2n ** 63n) }

  it.each<['range' | 'put' | 'deleteRange', object, object]>([
    ...rangeFlags.map((flag): ['range', object, object] => [
      'range',
      { key, rangeEnd, ...numbers, [flag]: true, sortOrder: 'DESCEND', sortTarget: 'VERSION' },
      { kind: 'range', ...keys, ...numbers, ...only(flag, rangeFlags), sortOrder: 'descend', sortTarget: 'version' },
    ]),
    ...putFlags.map((flag): ['put', object, object] => [
      'put',
      { key, ...put, [flag]: true },
      { kind: 'put', key: keys.key, ...put, ...only(flag, putFlags) },
    ]),
    ['deleteRange', { key, rangeEnd, prevKv: true }, { kind: 'delete-range', ...keys, prevKv: true }],
  ])('every field of a %s, alone and in a nested transaction: %#', async (method, request, command) => {
    expect(await submittedBy((api) => api[method](request))).toEqual(command)
    const field = { range: 'requestRange', put: 'requestPut', deleteRange: 'requestDeleteRange' }[method]
    const nested = { success: [{ requestTxn: { failure: [{ [field]: request }] } }] }
    expect(await submittedBy((api) => api.txn(nested))).toMatchObject({
      success: [{ kind: 'txn', success: [], failure: [command] }],
      failure: [],
    })
  })

  it.each([
    ['VERSION', 'version', 'EQUAL', 2, 0],
    ['CREATE', 'createRevision', 'GREATER', 3, 0],
    ['MOD', 'modRevision', 'LESS', 4, 0],
    ['VALUE', 'value', 'NOT_EQUAL', bytes('v'), new Uint8Array()],
    ['LEASE', 'lease', 'EQUAL', 2n ** 63n - 1n, 0n],
  ] as const)('a comparison of %s with its operand, or with zero', async (target, field, result, operand, zero) => {
    const other = target === 'MOD' ? { version: 9 } : { modRevision: 9 }
    const compare = [{ [field]: operand }, other].map((union) => ({ key, rangeEnd, target, result, ...union }))
    const common = { ...keys, target: target.toLowerCase(), result: result.toLowerCase().replace('_', '-') }
    expect(await submittedBy((api) => api.txn({ compare }))).toMatchObject({
      compare: [operand, zero].map((operand) => ({ ...common, operand })),
    })
  })
})

it('a range that is read in pages has the answer of one read', async () => {
  const { api, put, store } = open()
  // Each key is followed by the next possible one, so that a page that begins too late or too early is noticed.
  for (let index = 0; index < 1400; index += 1) for (const end of ['', '\0', '\0\0']) put(`\xfe${1000 + index}${end}`)
  const older = store.revision
  for (const one of ['\xfe1001', '\xfe2300']) put(one, 2)
  store.apply({ kind: 'delete-range', key: '\xfe2350' }, at)
  const variants: Omit<Partial<RangeRequest>, 'key' | 'rangeEnd' | 'sortOrder' | 'sortTarget'>[] = [
    ...[-1, 2000, 2001, 4000, 4001, 4198, 4199, 4200].map((limit) => ({ limit })),
    { revision: older },
    { revision: older, limit: 3 },
    { revision: -1, keysOnly: true },
    { minModRevision: 2150, limit: 2010 },
    { maxModRevision: 2150 },
    { minCreateRevision: 2150 },
    { maxCreateRevision: 2150 },
  ]
  const digest = (kvs: readonly ReturnType<typeof keyValue.decode>[]): string =>
    kvs.map(({ modRevision, value }) => `${modRevision}:${value.length}`).join()
  for (const variant of variants) {
    for (const end of variant.limit === undefined ? ['\0', '\xfe2340'] : ['\0']) {
      const whole = store.read({ kind: 'range', key: '\0', rangeEnd: end, ...variant })
      if (whole.kind === 'refused') throw new Error(whole.code)
      const { header, kvs, more, count } = await api.range({ ...all, rangeEnd: bytes(end), ...variant })
      expect([header?.revision, more, count, digest(kvs)], JSON.stringify(variant)).toEqual([
        store.revision,
        whole.more,
        whole.count,
        digest(whole.kvs.map((kv) => keyValue.decode(kv))),
      ])
    }
  }
})

it('a range at a given revision fails if that is compacted between its pages', async () => {
  const { api, put, store } = open()
  for (let index = 0; index < 2100; index += 1) put(`k${index}`)
  const { read, revision } = store
  vi.spyOn(store, 'read').mockImplementation((request) => {
    if (request.kind === 'range' && request.key !== '\0') {
      put('later')
      store.apply({ kind: 'compact', revision: store.revision }, at)
    }
    return read(request)
  })
  await expect(api.range({ ...all, revision })).rejects.toThrow('has been compacted')
})

it.each<[string, number, (api: EtcdApi) => Promise<unknown>, boolean]>([
  ['a range', 2000, (api) => api.range(all), false],
  ['a range', 2001, (api) => api.range(all), true],
  ['a range with a limit', 2001, (api) => api.range({ ...all, limit: 2000 }), false],
  ['a range at the current revision', 5, (api) => api.range({ ...all, revision: 6 }), false],
  ['a range at an older revision', 5, (api) => api.range({ ...all, revision: 5 }), true],
  ['one key at an older revision', 5, (api) => api.range({ key, revision: 5 }), false],
  ['a delete', 2001, (api) => api.deleteRange(all), false],
  ['a delete with prev_kv', 2001, (api) => api.deleteRange({ ...all, prevKv: true }), true],
  ['a comparison of values', 5, (api) => api.txn({ compare: [{ ...all, target: 'VALUE' }] }), true],
  [
    'both branches',
    1001,
    (api) => api.txn({ success: [{ requestRange: all }], failure: [{ requestRange: all }] }),
    true,
  ],
])('%s over %i keys waits for its turn only if it is costly', async (_, keyCount, ask, isQueued) => {
  const { api, put } = open()
  for (let index = 0; index < keyCount; index += 1) put(`k${index}`)
  const turn = nextTurn().then(() => true)
  const answered = ask(api).then(() => false)
  expect(await Promise.race([turn, answered])).toBe(isQueued)
  await answered
})

describe('a response is refused', () => {
  const mebibytes = (count: number) => Array(count).fill(new Uint8Array(2 ** 20))
  const puts = mebibytes(257).map((prevKv) => ({ kind: 'put', prevKv }))

  it.each<[string, (api: EtcdApi) => Promise<unknown>, object]>([
    ['at 2 GiB of one range', (api) => api.range({ key }), { kind: 'range', kvs: mebibytes(2048) }],
    ['at 2 GiB of pages', (api) => api.range({ ...all, revision: 1 }), { kind: 'range', kvs: mebibytes(2048) }],
    ['at 2 GiB of deleted keys', (api) => api.deleteRange({ key }), { kind: 'delete-range', prevKvs: mebibytes(2048) }],
    [
      'above 256 MiB of a costly transaction',
      (api) => api.txn({ compare: [{ ...all, target: 'VALUE' }] }),
      { kind: 'txn', responses: [{ kind: 'txn', responses: puts }] },
    ],
  ])('%s', async (_, ask, outcome) => {
    const { api, replica, put } = open()
    put('a')
    replica.v3.submit = (_command, settle) => settle(outcome as never)
    await expect(ask(api)).rejects.toThrow('trying to send message larger than max')
  })
})

it('a write may have exactly the size limit', async () => {
  const { api } = open({ settings: { ...defaultV3Settings, requestBytesMax: 100 } })
  const requestOf = (sizeBytes: number): EtcdRequestInit<'put'> => ({ key: Buffer.alloc(sizeBytes - 2) })
  await api.put(requestOf(100))
  await expect(api.put(requestOf(101))).rejects.toThrow('request is too large')
})

it("the settings have etcd's defaults, and take each option", () => {
  expect(defaultV3Settings).toEqual({ requestBytesMax: 1_572_864, progressNotifyMs: 600_000, tokenTtlMs: 300_000 })
  expect(messageBytesMaxOf(defaultV3Settings)).toBe(2_097_152)
  const jwt = { ttlMs: 4, sign: undefined, verify: async () => undefined }
  const options = { requestBytesMax: 1, progressNotifyMs: 2, tokenTtlMs: 3, jwt, metrics: 'extensive' } as const
  expect(v3SettingsOf(options)).toEqual(options)
})
