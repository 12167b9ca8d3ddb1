import { KvError } from '@cluster/kv'
import { createManualClock, createModelKv } from '@cluster/testing'
import { expect, it } from 'vitest'
import { createAgentWrites } from './agent-writes.ts'
import { decodeUnitState, encodeCompletionRecord, encodeUnitState, type UnitState } from './codec.ts'
import { createKeyspace } from './keyspace.ts'
import { agentValueLimits } from './stored-value.ts'

const keyspace = createKeyspace()
const states = { loadState: 'loaded', activeState: 'failed', subState: 'failed', machine: 'm', hash: 'ab' }
const reasonWith = (line: string) => {
  const log = Array.from({ length: 10 }, (_, at) => `${at}${line}`)
  return { kind: 'exited' as const, text: line, about: line, line, hint: line, log }
}
const failedWith = (line: string): UnitState => ({ ...states, report: { reason: reasonWith(line) } })

it.each(['x', '<', '€', '\u0001', '"'])('the longest report of %j fits the limit for agents', (character) => {
  const line = character.repeat(5000)
  const state = encodeUnitState(failedWith(line))
  const record = encodeCompletionRecord({ machine: 'm', bootId: 'b', hash: 'ab', reason: reasonWith(line) })
  for (const text of [state, record])
    expect(Buffer.byteLength(text)).toBeLessThanOrEqual(agentValueLimits.recordBytesMax)
  const decoded = decodeUnitState(state)
  expect(decoded.ok && encodeUnitState(decoded.value)).toBe(state)
})

it('a report that is too large loses its oldest log lines first', () => {
  const decoded = decodeUnitState(encodeUnitState(failedWith('<'.repeat(300))))
  expect(decoded.ok && decoded.value.report?.reason?.log?.map((line) => line[0])).toEqual(['6', '7', '8', '9'])
})

it('a failure is published without its log if the quota has no room for that', async () => {
  await using store = createModelKv({ clock: createManualClock() })
  const put: typeof store.put = (key, value, options) =>
    value.length > 1000 ? Promise.reject(new KvError('kv/refused', 'no room')) : store.put(key, value, options)
  await createAgentWrites({ ...store, put }, keyspace, false).publishState('a', failedWith('x'.repeat(300)), 60)
  const decoded = decodeUnitState((await store.get(keyspace.unitState('a', 'm')))?.value ?? '')
  expect(decoded).toMatchObject({ value: { activeState: 'failed', report: { reason: { kind: 'exited' } } } })
})
