/**
 * Long polls and streams as answers: docs/rules/etcd-v2.md §2.4, §2.5. What matches is the store's and tested there.
 */
import { describe, expect, it } from 'vitest'
import { createTestApi, type TestApi } from './test-api.ts'

const put = (api: TestApi, count: number, key = 'a') => {
  for (let at = 0; at < count; at += 1) api.send(`PUT /v2/keys/${key} value=${at}`)
}

it('a large event is the same memory for all who are told of it', () => {
  const api = createTestApi()
  const watches = ['', '&stream=true'].flatMap((more) => [
    api.send(`GET /v2/keys/a?wait=true${more}`),
    api.send(`GET /v2/keys/?wait=true&recursive=true${more}`),
  ])
  const value = 'x'.repeat(100_000)
  api.ask({ method: 'PUT', target: '/v2/keys/a', body: `value=${value}` })
  api.settle()
  const sent = watches.flatMap(({ sentBytes }) => sentBytes)
  expect([sent.length, new Set(sent).size]).toEqual([4, 1])
  expect(JSON.parse(watches[0]?.answer?.body ?? '').node.value).toBe(value)
})

it('prevNode=false leaves out the old value of a write, for that watcher alone', () => {
  const api = createTestApi()
  put(api, 2)
  api.send('DELETE /v2/keys/a')
  const previousValues = (query: string) => {
    const watch = api.send(`GET /v2/keys/a?wait=true&batch=true&waitIndex=2${query}`)
    api.settle()
    return (watch.answer?.body ?? '').split(/(?<=\n)/).map((line) => JSON.parse(line).prevNode?.value)
  }
  expect(['', '&prevNode=false', ''].map(previousValues)).toEqual([
    ['0', '1'],
    [undefined, '1'],
    ['0', '1'],
  ])
})

describe('a long poll with batch=true', () => {
  const indexesOf = (api: TestApi, query: string): readonly number[] => {
    const watch = api.send(`GET /v2/keys/a?wait=true&batch=true&${query}`)
    api.settle()
    return (watch.answer?.body ?? '').split(/(?<=\n)/).map((line) => JSON.parse(line).node.modifiedIndex)
  }

  it('gives all events of its key that there are, one on each line', () => {
    const api = createTestApi()
    put(api, 2)
    put(api, 2, 'other')
    put(api, 1)
    expect(indexesOf(api, 'waitIndex=2')).toEqual([2, 5])
  })

  it('ends before a long event, which comes alone, and when it has become long itself', () => {
    const api = createTestApi()
    const lengths = [1, 100_000, ...Array.from({ length: 100 }, () => 5000)]
    for (const length of lengths) {
      api.ask({ method: 'PUT', target: '/v2/keys/a', body: `value=${'x'.repeat(length)}` })
    }
    expect([1, 2, 4].map((index) => indexesOf(api, `waitIndex=${index}`).length)).toEqual([1, 1, 26])
  })
})

describe('a long poll', () => {
  it('gives its head at once, one event, and ends', () => {
    const api = createTestApi()
    put(api, 2)
    const watch = api.send('GET /v2/keys/a?wait=true')
    expect(watch.answer).toEqual({
      status: 200,
      headers: {
        'Content-Type': 'application/json',
        'X-Etcd-Cluster-Id': 'cdf818194e3a8c32',
        'X-Etcd-Index': '2',
        'X-Raft-Index': '6',
        'X-Raft-Term': '2',
      },
      body: '',
    })
    put(api, 2)
    api.settle()
    expect(watch.answer?.body).toBe(
      '{"action":"set","node":{"key":"/a","value":"0","modifiedIndex":3,"createdIndex":3},' +
        '"prevNode":{"key":"/a","value":"1","modifiedIndex":2,"createdIndex":2}}\n',
    )
    expect([watch.isEnded, api.replica.store.stats.watchers]).toEqual([true, 0])
  })

  it('of the past is answered from the history', () => {
    const api = createTestApi()
    put(api, 3)
    const watch = api.send('GET /v2/keys/a?wait=true&waitIndex=2')
    expect(watch.answer?.headers['X-Etcd-Index']).toBe('3')
    api.settle()
    expect([watch.isEnded, watch.chunks.length]).toEqual([true, 1])
    expect(watch.answer?.body).toContain('"modifiedIndex":2')
  })

  it('of a past that is forgotten is an error', () => {
    const api = createTestApi()
    put(api, 1002)
    expect(api.send('GET /v2/keys/a?wait=true&waitIndex=2').answer).toEqual({
      status: 400,
      headers: {
        'Content-Type': 'application/json',
        'X-Etcd-Cluster-Id': 'cdf818194e3a8c32',
        'X-Etcd-Index': '1002',
      },
      body:
        '{"errorCode":401,"message":"The event in requested index is outdated and cleared",' +
        '"cause":"the requested history has been cleared [3/2]","index":1002}\n',
    })
  })

  it('of a future beyond all indexes waits', () => {
    const api = createTestApi()
    const watch = api.send('GET /v2/keys/a?wait=true&waitIndex=18446744073709551615')
    put(api, 1)
    api.settle()
    expect([watch.answer?.status, watch.chunks]).toEqual([200, []])
  })

  it('whose client goes away is forgotten', () => {
    const api = createTestApi()
    const watch = api.send('GET /v2/keys/a?wait=true')
    expect(api.replica.store.stats.watchers).toBe(1)
    watch.leave()
    expect(api.replica.store.stats.watchers).toBe(0)
    put(api, 1)
    api.settle()
    expect(watch.chunks).toEqual([])
  })

  it('whose client goes away between event and write is not written to', () => {
    const api = createTestApi()
    const watch = api.send('GET /v2/keys/a?wait=true')
    put(api, 1)
    watch.leave()
    api.settle()
    expect(watch.chunks).toEqual([])
  })
})

describe('a stream', () => {
  it('writes one chunk per event and stays', () => {
    const api = createTestApi()
    const watch = api.send('GET /v2/keys?wait=true&stream=true&recursive=true')
    put(api, 3)
    api.settle()
    put(api, 2, 'b')
    api.settle()
    expect([watch.chunks.length, watch.isEnded]).toEqual([5, false])
    expect(watch.chunks.every((chunk) => chunk.endsWith('}\n'))).toBe(true)
  })

  it('that hits history gives one event and stays open and silent', () => {
    const api = createTestApi()
    put(api, 3)
    const watch = api.send('GET /v2/keys/a?wait=true&stream=true&waitIndex=2')
    api.settle()
    put(api, 150)
    api.settle()
    expect([watch.chunks.length, watch.isEnded]).toEqual([1, false])
  })

  it('of a key that is removed tells so twice', () => {
    const api = createTestApi()
    put(api, 1)
    const watch = api.send('GET /v2/keys/a?wait=true&stream=true')
    api.send('DELETE /v2/keys/a')
    api.settle()
    expect(watch.chunks.length).toBe(2)
    expect(watch.chunks[0]).toBe(watch.chunks[1])
  })

  it('survives more events in one turn than its queue holds', () => {
    const api = createTestApi()
    const watch = api.send('GET /v2/keys/a?wait=true&stream=true')
    put(api, 700)
    api.settle()
    expect([watch.chunks.length, watch.isEnded]).toEqual([700, false])
    put(api, 1)
    api.settle()
    expect(watch.chunks.length).toBe(701)
  })

  it('docs/rules/raft.md trap 12: whose client does not read ends when it has fallen too far behind, without a gap', () => {
    const api = createTestApi()
    const watch = api.send('GET /v2/keys/a?wait=true&stream=true')
    watch.isStalled = true
    for (let round = 0; round < 50; round += 1) {
      put(api, 10)
      api.settle()
    }
    // One write told that the client does not read: nothing after it.
    expect([watch.chunks.length, watch.isEnded]).toEqual([1, false])
    watch.drain()
    api.settle()
    expect(watch.isEnded).toBe(true)
    const indexes = watch.chunks.map((chunk) => JSON.parse(chunk).node.modifiedIndex)
    expect(indexes).toEqual(indexes.map((_index, at) => at + 1))
    expect(indexes.length).toBeLessThan(250)
    expect(api.replica.store.stats.watchers).toBe(0)
  })

  it('goes on where it was when the client reads again in time', () => {
    const api = createTestApi()
    const watch = api.send('GET /v2/keys/a?wait=true&stream=true')
    watch.isStalled = true
    put(api, 50)
    api.settle()
    put(api, 40)
    api.settle()
    watch.drain()
    put(api, 5)
    api.settle()
    expect([watch.chunks.length, watch.isEnded]).toEqual([95, false])
  })
})

describe('many watches', () => {
  it('of one key that gets a large value are written to 4 MiB in a turn', () => {
    const api = createTestApi()
    const watches = Array.from({ length: 10 }, () => api.send('GET /v2/keys/a?wait=true'))
    api.ask({ method: 'PUT', target: '/v2/keys/a', body: `value=${'x'.repeat(2 * 2 ** 20)}` })
    const ended: number[] = []
    while (api.turn() > 0) ended.push(watches.filter(({ isEnded }) => isEnded).length)
    expect(ended).toEqual([2, 4, 6, 8, 10])
  })

  it('of one key are written to 500 in a turn', () => {
    const api = createTestApi()
    const watches = Array.from({ length: 1201 }, () => api.send('GET /v2/keys/a?wait=true'))
    put(api, 1)
    const written = () => watches.filter(({ isEnded }) => isEnded).length
    const counts = [written()]
    while (api.turn() > 0) counts.push(written())
    expect(counts).toEqual([0, 500, 1000, 1201])
  })

  it('that are woken while others are written to are not lost', () => {
    const api = createTestApi()
    const streams = Array.from({ length: 600 }, () => api.send('GET /v2/keys/a?wait=true&stream=true'))
    put(api, 1)
    api.turn()
    put(api, 1)
    api.settle()
    expect(streams.every(({ chunks }) => chunks.length === 2)).toBe(true)
  })
})

it('docs/rules/raft.md trap 15: a watch from a future index hears nothing that comes before it', () => {
  const api = createTestApi()
  const watch = api.send('GET /v2/keys/a?wait=true&waitIndex=3')
  put(api, 4)
  api.settle()
  expect(JSON.parse(watch.answer?.body ?? '').node.modifiedIndex).toBe(3)
})
