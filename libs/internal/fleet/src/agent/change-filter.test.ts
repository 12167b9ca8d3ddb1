import { toRevision } from '@cluster/kv/internal'
import { expect, it } from 'vitest'
import { encodeJobObject, encodeUnitText } from '../registry/codec.ts'
import { createKeyspace, type ParsedKey } from '../registry/keyspace.ts'
import { createClusterViewReader } from '../registry/view-reader.ts'
import { affectsMachine } from './change-filter.ts'

const keyspace = createKeyspace('/f')
const texts = { local: '[Service]\nExecStart=/bin/true\n', global: '[X-Fleet]\nGlobal=true\n' }
const entries = [
  ...['ours', 'theirs', 'everywhere'].flatMap((unit) => {
    const name = `${unit}.service`
    const hash = (unit === 'everywhere' ? 'ab' : 'cd').repeat(20)
    return [[keyspace.jobObject(name), encodeJobObject({ name, hash })]]
  }),
  [keyspace.unitText('ab'.repeat(20)), encodeUnitText(texts.global)],
  [keyspace.unitText('cd'.repeat(20)), encodeUnitText(texts.local)],
  [keyspace.target('ours.service'), 'm1'],
  [keyspace.target('theirs.service'), 'm2'],
].map(([key = '', value = '']) => ({ key, value, revision: toRevision(1) }))
const view = createClusterViewReader(keyspace).read(entries, toRevision(1))

const target = (unit: string): ParsedKey => ({ kind: 'target', unit: `${unit}.service` })
const text: ParsedKey = { kind: 'unit-text', hash: 'ab' }

it.each<[string, ParsedKey, { units?: string[]; known?: string; isWaiting?: boolean; resync?: boolean }, boolean]>([
  ['a unit that is placed here', target('ours'), {}, true],
  ['a global unit', target('everywhere'), {}, true],
  ['a unit of another machine', target('theirs'), {}, false],
  ['a unit that has left this machine', target('theirs'), { known: 'theirs.service' }, true],
  ['an order to a unit of another machine', { kind: 'order', unit: 'theirs.service' }, {}, false],
  ['a text that no unit of ours has', text, { units: ['theirs.service'] }, false],
  ['a text that a unit of ours waited for', text, { units: ['ours.service'] }, true],
  ['this machine', { kind: 'machine', machine: 'm1' }, {}, true],
  ['another machine', { kind: 'machine', machine: 'm2' }, {}, false],
  ['another machine, which a start waits for', { kind: 'machine', machine: 'm2' }, { isWaiting: true }, true],
  ['metadata of another machine', { kind: 'machine-metadata', machine: 'm2', name: 'disk' }, {}, false],
  ['what another machine says of a unit', { kind: 'unit-state', unit: 'ours.service', machine: 'm2' }, {}, false],
  ['the lease of the engine', { kind: 'engine-lease' }, {}, false],
  ['anything, after an outage', target('theirs'), { resync: true }, true],
])('a machine wakes for %s or not', (_, meaning, { units = [], known, isWaiting = false, resync = false }, wakes) => {
  const change = { units: new Set(units), machines: new Set<string>(), keys: [meaning], resync }
  const isKnownHere = (unit: string): boolean => unit === known
  expect(affectsMachine(change, { view, ownId: 'm1', isKnownHere, isWaiting })).toBe(wakes)
})
