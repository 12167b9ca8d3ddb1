/** Directories too large for one turn: sent in slices, as of one index, no faster than they are read. */
import { describe, expect, it } from 'vitest'
import { createTestApi, type TestApi } from './test-api.ts'

/** More than the store renders in one turn. */
const keyCount = 5000

function fill(api: TestApi, count = keyCount): void {
  for (let at = 0; at < count; at += 1) {
    const path = `/1/big/${String(at).padStart(6, '0')}`
    const command = {
      kind: 'set',
      path,
      value: 'v',
      isDirectory: false,
      deadlineMs: undefined,
      isRefresh: false,
    } as const
    api.replica.propose(command, () => undefined)
  }
}

const keysOf = (body: string): string[] => JSON.parse(body).node.nodes.map(({ key }: { key: string }) => key)

describe('a large directory', () => {
  it('goes out over several turns, as of the index of its head (docs/rules/raft.md §4.6)', () => {
    const api = createTestApi()
    fill(api)
    const reading = api.send('GET /v2/keys/big?sorted=true')
    expect(reading.answer?.headers).toMatchObject({ 'X-Etcd-Index': String(keyCount), 'X-Raft-Term': '2' })
    expect(reading.isEnded).toBe(false)
    api.send('DELETE /v2/keys/big?recursive=true')
    api.settle()
    expect(reading.isEnded).toBe(true)
    const keys = keysOf(reading.answer?.body ?? '')
    expect([keys.length, keys[0], keys.at(-1)]).toEqual([keyCount, '/big/000000', '/big/004999'])
  })

  it('waits for a client that does not read, and cuts it off when it takes too long', () => {
    const api = createTestApi()
    fill(api)
    const [slow, stuck] = [api.send('GET /v2/keys/big'), api.send('GET /v2/keys/big')]
    slow.isStalled = true
    stuck.isStalled = true
    api.settle()
    const written = slow.chunks.length
    api.settle()
    expect([slow.chunks.length, slow.isEnded]).toEqual([written, false])
    slow.drain()
    api.settle()
    expect(keysOf(slow.answer?.body ?? '').length).toBe(keyCount)
    api.fireTimers()
    api.settle()
    expect([stuck.isAborted, stuck.isEnded]).toEqual([true, false])
  })

  it('is given up when its client goes away', () => {
    const api = createTestApi()
    fill(api)
    const reading = api.send('GET /v2/keys/big')
    reading.leave()
    const written = reading.chunks.length
    api.settle()
    expect([reading.chunks.length, reading.isEnded]).toEqual([written, false])
  })

  it('is only begun for HEAD', () => {
    const api = createTestApi()
    fill(api)
    const { answer, isEnded } = api.send('HEAD /v2/keys/big')
    expect([answer?.status, answer?.body, isEnded]).toEqual([200, '', true])
  })
})

describe('a large directory in a quorum read', () => {
  it('goes out over several turns as of its place in the log, and counts once', () => {
    const api = createTestApi()
    const command = { kind: 'set', isDirectory: false, deadlineMs: undefined, isRefresh: false } as const
    for (let at = 0; at < 1100; at += 1) {
      const path = `/1/big/${String(at).padStart(4, '0')}`
      api.replica.propose({ ...command, path, value: 'v'.repeat(1000) }, () => undefined)
    }
    const before = api.replica.store.stats.getsSuccess
    const reading = api.send('GET /v2/keys/big?quorum=true&sorted=true')
    expect(reading.answer?.headers).toMatchObject({ 'X-Etcd-Index': '1100', 'X-Raft-Index': '1104' })
    expect([reading.answer?.status, reading.isEnded]).toEqual([200, false])
    api.send('DELETE /v2/keys/big?recursive=true')
    api.settle()
    expect([reading.isEnded, keysOf(reading.answer?.body ?? '').length]).toEqual([true, 1100])
    expect(api.replica.store.stats.getsSuccess - before).toBe(1)
  })
})

describe('many large directories', () => {
  /** Just above the 2,000 nodes of one slice. */
  const twoSlices = 2100

  it('are read 16 at a time, the others in turn, those who left not at all', () => {
    const api = createTestApi()
    fill(api, twoSlices)
    const readings = Array.from({ length: 20 }, () => api.send('GET /v2/keys/big'))
    expect(readings.filter(({ answer }) => answer !== undefined).length).toBe(16)
    readings[16]?.leave()
    api.settle()
    expect(readings.map(({ isEnded }) => isEnded)).toEqual(readings.map((_reading, at) => at !== 16))
  })

  it('that are gone when their turn comes leave it to the next', () => {
    const api = createTestApi()
    fill(api, twoSlices)
    const readings = Array.from({ length: 20 }, () => api.send('GET /v2/keys/big'))
    api.send('DELETE /v2/keys/big?recursive=true')
    api.settle()
    expect(readings.map(({ answer }) => answer?.status)).toEqual(readings.map((_reading, at) => (at < 16 ? 200 : 404)))
  })
})

describe('a long value', () => {
  /** More than two slices of 256 KiB. */
  const value = 'long "value" '.repeat(45_000)
  const withLong = (): TestApi => {
    const api = createTestApi()
    api.ask({ method: 'PUT', target: '/v2/keys/long', body: `value=${value}` })
    return api
  }

  it.each(['GET /v2/keys/long', 'GET /v2/keys/long?quorum=true', 'GET /v2/keys?recursive=true'])(
    'goes out over several turns, as it was: %s',
    (line) => {
      const api = withLong()
      const reading = api.send(line)
      expect([reading.answer?.status, reading.isEnded]).toEqual([200, false])
      api.send('PUT /v2/keys/long value=short')
      api.settle()
      const { node } = JSON.parse(reading.answer?.body ?? '')
      expect([node.value ?? node.nodes[0].value, reading.isEnded]).toEqual([value, true])
    },
  )

  it('is not rendered for a client that has gone', () => {
    const api = withLong()
    const readings = Array.from({ length: 100 }, () => api.send('GET /v2/keys/long'))
    for (const reading of readings) reading.leave()
    api.settle()
    expect(readings.map(({ chunks }) => chunks.join('').length).filter((length) => length > 100)).toEqual([])
  })

  it('has those give way who do not read it, when others wait', () => {
    const api = withLong()
    const lazy = Array.from({ length: 16 }, () => {
      const reading = api.send('GET /v2/keys/long')
      reading.isStalled = true
      return reading
    })
    api.settle()
    const waiting = api.send('GET /v2/keys/long')
    expect(waiting.answer).toBeUndefined()
    api.fireTimers()
    api.settle()
    expect([waiting.isEnded, lazy.some(({ isAborted }) => isAborted)]).toEqual([true, true])
  })
})
