import { expect, it } from 'vitest'
import { mayGatherAdditions } from './name-growth.ts'
import type { NameInstance, NameRecord } from './names.ts'

/** A name whose first `ready` instances are ready. `edits` change instances by their position. */
const name = (size: number, ready: number, edits: Record<number, Partial<NameInstance>> = {}): NameRecord => ({
  groups: ['web@.service'],
  instances: Array.from({ length: size }, (_, at) => ({
    label: `${at}`,
    unit: `web@${at}.service`,
    machine: 'a',
    addresses: ['10.0.0.1'],
    ports: [],
    status: at < ready ? 'ready' : 'unready',
    ...edits[at],
  })),
})
const ports = [{ name: 'http', protocol: 'tcp', port: 80 }] as const

it.each([
  ['new instances', name(100, 100), name(110, 110)],
  ['new instances while none is ready', name(100, 0), name(110, 0)],
  ['one of many that becomes ready', name(100, 50), name(100, 51)],
  ['the ports of an unready instance', name(100, 50), name(100, 50, { 99: { ports: [...ports] } })],
])('%s may wait', (_, stored, next) => expect(mayGatherAdditions(stored, next)).toBe(true))

it.each([
  ['a new name', undefined, name(100, 0)],
  ['a name that is removed', name(100, 0), undefined],
  ['a small name', name(60, 60), name(64, 64)],
  ['the first ready instance', name(100, 0), name(100, 1)],
  ['twice as many ready instances', name(100, 20), name(100, 40)],
  ['one of a few that becomes ready', name(100, 90), name(100, 91)],
  ['an instance that is removed', name(100, 50), name(99, 50)],
  ['an instance that is no longer ready', name(100, 50), name(110, 60, { 0: { status: 'unready' } })],
  ['an instance that drains', name(100, 50), name(110, 60, { 0: { status: 'draining' } })],
  ['an instance that is silent', name(100, 50), name(110, 60, { 0: { isSilent: true } })],
  ['other ports of a ready instance', name(100, 50), name(110, 60, { 0: { ports: [...ports] } })],
  ['another address of an unready instance', name(100, 50), name(110, 60, { 99: { addresses: ['10.0.0.2'] } })],
  ['an instance that has moved', name(100, 50), name(110, 60, { 99: { machine: 'b' } })],
  ['another group', name(100, 50), { ...name(110, 60), groups: ['web.service', 'web@.service'] }],
])('%s does not wait', (_, stored, next) => expect(mayGatherAdditions(stored, next)).toBe(false))
