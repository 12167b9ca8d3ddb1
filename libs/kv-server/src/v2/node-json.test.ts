import { createStore, type StoreCommand, type StoreEvent } from '@cluster/kv-store'
import { expect, it } from 'vitest'
import { createEventJsonCache } from './event-bodies.ts'
import { renderEvent } from './node-json.ts'

const nowMs = 1_700_000_000_000

function eventsOf(...commands: readonly StoreCommand[]): readonly StoreEvent[] {
  const store = createStore()
  const watching = store.watch('/1', { isRecursive: true, isStream: true, fromIndex: 0 }, () => undefined)
  for (const command of commands) store.apply(command, { index: 1, timeMs: nowMs + 1 })
  return watching.kind === 'watching' ? watching.watcher.take() : []
}

const set = (
  path: string,
  value: string,
  more: Partial<Extract<StoreCommand, { kind: 'set' }>> = {},
): StoreCommand => ({
  kind: 'set',
  path,
  value,
  isDirectory: false,
  deadlineMs: undefined,
  isRefresh: false,
  ...more,
})

it('shows the old node beside the new one, in the order of etcd', () => {
  expect(eventsOf(set('/1/a', '1'), set('/1/a', '<2>')).map((event) => renderEvent(event))).toEqual([
    '{"action":"set","node":{"key":"/a","value":"1","modifiedIndex":1,"createdIndex":1}}\n',
    '{"action":"set","node":{"key":"/a","value":"\\u003c2\\u003e","modifiedIndex":2,"createdIndex":2},' +
      '"prevNode":{"key":"/a","value":"1","modifiedIndex":1,"createdIndex":1}}\n',
  ])
})

it('does not say of an expired directory that it was one (ttl-expire-dir)', () => {
  const directory = set('/1/d', '', { isDirectory: true, deadlineMs: nowMs })
  const [, expired] = eventsOf(directory, { kind: 'sync', timeMs: nowMs })
  expect(expired && renderEvent(expired)).toBe(
    '{"action":"expire","node":{"key":"/d","modifiedIndex":2,"createdIndex":1},"prevNode":{"key":"/d","dir":true,' +
      '"expiration":"2023-11-14T22:13:20Z","modifiedIndex":1,"createdIndex":1}}\n',
  )
})

it('is rendered once for all watchers, and a long one shares its buffer', () => {
  const bodies = createEventJsonCache(() => 0)
  const [short, long] = eventsOf(set('/1/a', 'x'), set('/1/b', 'x'.repeat(20_000)))
  if (short === undefined || long === undefined) throw new Error('no events')
  expect(bodies.sharedOf(short)).toBe(bodies.textOf(short))
  expect(bodies.sharedOf(long)).toBe(bodies.sharedOf(long))
  expect(Buffer.from(bodies.sharedOf(long)).toString()).toBe(renderEvent(long))
})

it('is evicted when newer bodies exceed the cache size', () => {
  const bodies = createEventJsonCache(() => 0, { longBytesMax: 50_000 })
  const long = (name: string): StoreCommand => set(`/1/${name}`, 'x'.repeat(20_000))
  const events = eventsOf(long('a'), long('b'), long('c'))
  const made = new Map(events.map((event) => [event, bodies.sharedOf(event)]))
  const isKept = (event: StoreEvent): boolean => bodies.sharedOf(event) === made.get(event)
  expect(events.toReversed().map(isKept)).toEqual([true, true, false])
})
