import { waitForPendingYields, yieldToEventLoop } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { createAdmission, userLimits } from './admission.ts'
import { checkInstanceLimits } from './check-revision.ts'

const never = new Promise<void>(() => undefined)
const open = (): AbortSignal => new AbortController().signal

it('a user runs few handlers at once, and long polls do not count', async () => {
  const { admit } = createAdmission()
  let started = 0
  for (let count = 0; count < 40; count++) {
    const request = admit('eve', open())
    void request?.run(() => (++started <= 20 ? request.whileIdle(never) : never))
  }
  await yieldToEventLoop()
  await waitForPendingYields()
  expect(started).toBe(20 + userLimits.runningMax)
})

it('the event loop and other users get their turn during a flood', async () => {
  const { admit } = createAdmission()
  const order: string[] = []
  const turn = yieldToEventLoop().then(() => order.push('loop'))
  const users: readonly string[] = [...Array(100).fill('eve'), 'ann']
  await Promise.all([turn, ...users.map((user) => admit(user, open())?.run(async () => order.push(user)))])
  expect(order.slice(0, 6)).toEqual(expect.arrayContaining(['loop', 'ann']))
})

it('a queued request whose client has gone never runs', async () => {
  const [{ admit }, client] = [createAdmission(), new AbortController()]
  void admit('eve', open())?.runExclusively(() => never)
  const queued = admit('eve', client.signal)?.runExclusively(async () => 'ran')
  client.abort('gone')
  await expect(queued).rejects.toBe('gone')
})

it('the bodies of a user share one limit, and a closed request gives its share back once', () => {
  const { admit } = createAdmission()
  const [first, second, foreign] = ['eve', 'eve', 'ann'].map((user) => admit(user, open()))
  const half = userLimits.bodyBytesMax / 2
  const requests = [first, first, second, foreign]
  expect(requests.map((request) => request?.reserveBody(half))).toEqual([true, true, false, true])
  first?.close()
  first?.close()
  expect([2 * half, 1].map((bytes) => second?.reserveBody(bytes))).toEqual([true, false])
})

it.each<[string, readonly object[], Record<string, number>]>([
  ['of several groups', [{ replicas: 5000 }, { replicas: 5000 }, {}], {}],
  ['that scale asks for', [{ replicas: 1 }], { '0@.service': 10_001 }],
  ['with their own names', [{ replicas: 10_000, instances: [{ instance: 'a' }] }], {}],
])('the instances %s count for the limit of a revision', (_, given, scale) => {
  const groups = given.map((group, at) => Object({ name: `${at}@.service`, text: '', ...group }))
  expect(checkInstanceLimits({ groups, sources: [] }, scale)).toMatchObject({ limit: 'instances', count: 10_001 })
})
