import { setMaxListeners } from 'node:events'
import { type Kv, KvError } from '@cluster/kv'
import { seededRandom } from '@cluster/prelude'
import { type AcquireSubnetOptions, acquireSubnet, isSubnetError, listSubnets, type SubnetLease } from '@cluster/subnet'
import { createManualClock, createModelKv } from '@cluster/testing'
import { sampleSize } from '@cluster/testing/support/sample-size'
import { expect, it, onTestFinished } from 'vitest'

const codeOf = (error: unknown): unknown => (isSubnetError(error) ? error.code : error)
const configKey = '/coreos.com/network/config'

const withPut = (kv: Kv, put: Kv['put']): Kv => ({
  put,
  get: kv.get.bind(kv),
  range: kv.range.bind(kv),
  delete: kv.delete.bind(kv),
  deletePrefix: kv.deletePrefix.bind(kv),
  watch: kv.watch.bind(kv),
})

function createNetwork(seed = 1) {
  const clock = createManualClock()
  const random = seededRandom(seed)
  const kv = createModelKv({ clock })
  onTestFinished(() => kv.close())
  const losses: unknown[] = []
  const onLost = (error: unknown) => losses.push(codeOf(error))
  const defaults = { network: '10.5.0.0/24', subnetLength: 26, ttlSeconds: 20, clock, random, onLost }
  const acquire = (host: number, options: Partial<AcquireSubnetOptions> = {}, store: Kv = kv) =>
    acquireSubnet(store, { ...defaults, publicIp: `192.0.2.${host}`, ...options })
  /** The result of a call that needs time to pass, or its error's code. */
  async function after<Value>(ms: number, call: Promise<Value>) {
    const result = call.catch(codeOf)
    await clock.advance(ms)
    return await result
  }
  return { clock, random, kv, losses, acquire, after }
}

it("writes flannel's keys to an empty store, with an explicit subnet length", async () => {
  const { kv, acquire } = createNetwork()
  const backend = { backendType: 'host-gw', backendData: { key: 'k' } }
  await using lease = await acquire(1, { network: '10.5.0.0/16', subnetLength: undefined, ...backend })
  const config = '{"Network":"10.5.0.0/16","SubnetMin":"10.5.0.0","Backend":{"Type":"alloc"},"SubnetLen":24}'
  expect((await kv.get(configKey))?.value).toBe(config)
  expect(lease.key).toBe(`/coreos.com/network/subnets/${lease.subnet.replace('/', '-')}`)
  expect(lease.gateway).toBe(lease.subnet.replace('0/24', '1'))
  const value = '{"PublicIP":"192.0.2.1","BackendType":"host-gw","BackendData":{"key":"k"}}'
  expect(await kv.get(lease.key)).toMatchObject({ value, ttlSeconds: 20 })
  expect(await listSubnets(kv)).toEqual([{ subnet: lease.subnet, publicIp: '192.0.2.1', ...backend }])
})

it('follows a stored configuration, and refuses a caller that asks for another', async () => {
  const { kv, acquire } = createNetwork()
  await kv.put(configKey, '{"Network":"10.9.0.0/16","SubnetMin":"10.9.7.0","SubnetMax":"10.9.7.0"}')
  for (const options of [{ subnetLength: 24 }, { network: '10.9.0.0/16' }])
    expect(await acquire(1, options).catch(codeOf)).toBe('subnet/config-mismatch')
  await using lease = await acquire(1, { network: undefined, subnetLength: undefined })
  expect(lease.subnet).toBe('10.9.7.0/24')
})

it('lets one of two callers with different networks win', async () => {
  const { acquire, after } = createNetwork()
  const [first, second] = [acquire(1), acquire(2, { network: '10.6.0.0/24' })]
  expect(await after(1000, second)).toBe('subnet/config-mismatch')
  await (await first).close()
})

it.each([{ network: undefined }, { network: 'fd00::/48' }, { subnetLength: 25 }])(
  'writes nothing for the network %j',
  async (options) => {
    const { kv, acquire } = createNetwork()
    expect(await acquire(1, options).catch(codeOf)).toBe('subnet/bad-network')
    expect((await kv.range('/')).entries).toEqual([])
  },
)

it('frees a subnet at release or expiry, but not at close', async () => {
  const { clock, acquire, losses } = createNetwork()
  const [one, two, ...others] = [await acquire(1), await acquire(2), await acquire(3), await acquire(4)]
  await one.close()
  expect(await acquire(5).catch(codeOf)).toBe('subnet/out-of-subnets')
  await two.release()
  const five = await acquire(5)
  await clock.advance(21_000)
  const six = await acquire(6)
  expect([five.subnet, six.subnet]).toEqual([two.subnet, one.subnet])
  await Promise.all([five, six, ...others].map((lease) => lease.release()))
  expect([codeOf(one.signal.reason), losses]).toEqual(['subnet/aborted', []])
  await clock.advance(61_000)
  expect(clock.sleepers()).toBe(0)
})

it('renews the lease through short outages, and writes a deleted key again', async () => {
  const { clock, kv, acquire } = createNetwork()
  const line = kv.connect()
  await using lease = await acquire(1, {}, line)
  for (const isDown of [true, false, true, false]) {
    line.setUnavailable(isDown)
    await clock.advance(8000)
  }
  await kv.delete(lease.key)
  await clock.advance(1)
  expect([lease.signal.aborted, (await listSubnets(kv)).length]).toEqual([false, 1])
})

it('reports the loss before the key expires, if the store cannot be reached', async () => {
  const { clock, kv, acquire, losses } = createNetwork()
  const line = kv.connect()
  const lease = await acquire(1, {}, line)
  line.setUnavailable(true)
  await clock.advance(16_000)
  expect(losses).toEqual(['subnet/lease-lost'])
  expect(await kv.get(lease.key)).toBeDefined()
})

it('knows of the loss after a suspend, before any timer has run', async () => {
  const { clock, acquire } = createNetwork()
  let suspendedMs = 0
  const lease = await acquire(1, { clock: { ...clock, nowMs: () => clock.nowMs() + suspendedMs } })
  suspendedMs = 20_000
  expect(codeOf(lease.signal.reason)).toBe('subnet/lease-lost')
})

it('does not count a write whose answer was lost as a renewal', async () => {
  const { clock, kv, acquire, losses } = createNetwork()
  let isAnswerLost = false
  const put: Kv['put'] = async (...request) => {
    const result = await kv.put(...request)
    if (isAnswerLost) throw new KvError('kv/timeout', 'no answer')
    return result
  }
  await acquire(1, {}, withPut(kv, put))
  isAnswerLost = true
  await clock.advance(16_000)
  expect(losses).toEqual(['subnet/lease-lost'])
})

it('notices a takeover that the watch delivers before the answer to a renewal', async () => {
  const { clock, kv, acquire, losses } = createNetwork()
  let isTakenOver = false
  const put: Kv['put'] = async (key, value, options) => {
    const result = await kv.put(key, value, options)
    if (isTakenOver) await kv.put(key, '{"PublicIP":"192.0.2.9"}').then(() => clock.sleep(100))
    return result
  }
  const lease = await acquire(1, {}, withPut(kv, put))
  isTakenOver = true
  await clock.advance(5200)
  expect(losses).toEqual(['subnet/lease-lost'])
  await lease.release()
  expect(await listSubnets(kv)).toMatchObject([{ publicIp: '192.0.2.9' }])
})

it.each(['released', 'lost'])('the release of a %s lease leaves the next lease of the host alone', async (end) => {
  const { clock, kv, acquire } = createNetwork()
  await kv.put(configKey, '{"Network":"10.5.0.0/16","SubnetMin":"10.5.7.0","SubnetMax":"10.5.7.0"}')
  const stored = { network: undefined, subnetLength: undefined }
  const [oldLine, newLine] = [kv.connect(), kv.connect()]
  const old = await acquire(1, stored, oldLine)
  if (end === 'released') await old.release()
  oldLine.setUnavailable(true)
  await clock.advance(17_000)
  oldLine.setUnavailable(false)
  await using next = await acquire(1, stored, newLine)
  // The holder cannot write its key again, and still trusts its lease.
  newLine.setUnavailable(true)
  await old.release()
  expect([next.signal.aborted, await acquire(2, stored).catch(codeOf)]).toEqual([false, 'subnet/out-of-subnets'])
})

it('keeps a reservation without a TTL, also during an outage', async () => {
  const { clock, kv, acquire } = createNetwork()
  await kv.put('/coreos.com/network/subnets/10.5.0.64-26', '{"PublicIP":"192.0.2.1"}')
  const line = kv.connect()
  await using lease = await acquire(1, {}, line)
  line.setUnavailable(true)
  await clock.advance(60_000)
  expect([lease.subnet, lease.signal.aborted]).toEqual(['10.5.0.64/26', false])
  expect(await kv.get(lease.key)).not.toHaveProperty('ttlSeconds')
})

it('ends with a code if the store is away, refuses, or the caller gives up', async () => {
  const { kv, acquire, after } = createNetwork()
  await (await acquire(1)).close()
  const put = () => Promise.reject(new KvError('kv/refused', 'read only'))
  expect(await acquire(1, {}, withPut(kv, put)).catch(codeOf)).toBe('subnet/refused')
  expect(await acquire(1, { signal: AbortSignal.abort() }).catch(codeOf)).toBe('subnet/aborted')
  kv.setUnavailable(true)
  expect(await after(30_000, acquire(1))).toBe('subnet/timeout')
})

it('returns no lease that ran out while a slow store confirmed it', async () => {
  const { kv, acquire, after } = createNetwork()
  kv.setSlow(900)
  expect(await after(30_000, acquire(1, { ttlSeconds: 1 }))).toBe('subnet/timeout')
})

it('never lets two of twelve hosts use one of eight subnets, under faults', { timeout: 120_000 }, async () => {
  const outcomes = new Set<unknown>()
  for (let seed = 0; seed < sampleSize(50); seed++) {
    const { clock, random, kv, acquire, losses } = createNetwork(seed)
    const stop = new AbortController()
    setMaxListeners(0, stop.signal)
    const held = new Set<SubnetLease>()
    const shared: string[] = []
    const lines = Array.from({ length: 12 }, () => kv.connect())
    const hosts = lines.map(async (line, at) => {
      while (!stop.signal.aborted) {
        try {
          const lease = await acquire(at + 1, { subnetLength: 27, ttlSeconds: 8, signal: stop.signal }, line)
          for (const other of held)
            if (other.subnet === lease.subnet && !other.signal.aborted) shared.push(other.subnet)
          held.add(lease)
          await clock.sleep(random.next() * 30_000, stop.signal)
          await (random.next() < 0.5 ? lease.close() : lease.release())
        } catch (error) {
          outcomes.add(codeOf(error))
          await clock.sleep(1000, stop.signal)
        }
      }
    })
    for (let round = 0; round < 15; round++) {
      for (const line of lines) {
        line.setUnavailable(random.next() < 0.2)
        line.setSlow(random.next() < 0.3 ? Math.floor(random.next() * 1500) : 0)
      }
      await clock.advance(5000)
    }
    stop.abort()
    await clock.advance(40_000)
    await Promise.all(hosts)
    for (const loss of losses) outcomes.add(loss)
    expect({ seed, shared }).toEqual({ seed, shared: [] })
  }
  for (const code of ['subnet/timeout', 'subnet/aborted']) outcomes.delete(code)
  expect(outcomes).toEqual(new Set(['subnet/lease-lost', 'subnet/out-of-subnets']))
})

it('a closed store refuses a call at once, and a lease lasts until its deadline', async () => {
  const { clock, kv, losses, acquire, after } = createNetwork()
  await acquire(1)
  await kv.close()
  await expect(acquire(2)).rejects.toMatchObject({ code: 'subnet/refused', cause: { code: 'kv/closed' } })
  expect(await after(0, listSubnets(kv, { clock }))).toBe('subnet/refused')
  await clock.advance(15_000)
  expect(losses).toEqual([])
  await clock.advance(1000)
  expect(losses).toEqual(['subnet/lease-lost'])
})
