import { toRevision } from '@cluster/kv/internal'
import { defaultPolicy, planCluster } from '@cluster/scheduler'
import { fuzz } from '@cluster/testing/support/fuzz'
import { expect } from 'vitest'
import { toSchedulerState, unitCurrentState } from '../../src/registry/cluster-view.ts'
import {
  brakeCodec,
  encodeCompletionRecord,
  encodeJobObject,
  encodeLease,
  encodeMachine,
  encodeUnitCommand,
  encodeUnitState,
  encodeUnitText,
} from '../../src/registry/codec.ts'
import { createKeyspace } from '../../src/registry/keyspace.ts'
import { createClusterViewReader } from '../../src/registry/view-reader.ts'

const keyspace = createKeyspace('/f')
const hash = 'ab'.repeat(20)
const reason = { kind: 'exited' as const, text: 'exited with 3', line: 'ExecStart=', hint: 'look', log: ['a', 'b'] }
const report = { invocation: 'c'.repeat(32), job: { kind: 'start', result: 'failed' }, order: '1', reason } as const

/** A registry as lines of key, tab and value. */
const registry = [
  [`unit/${hash}`, encodeUnitText('[Service]\nExecStart=/bin/true\n[X-Fleet]\nMachineMetadata=az=x\n')],
  ['job/a.service/object', encodeJobObject({ name: 'a.service', hash })],
  ['job/a.service/target-state', 'launched'],
  ['job/a.service/target', 'm1'],
  ['job/a.service/order-m1', encodeUnitCommand({ id: '1700000000000', kind: 'restart' })],
  ['job/a.service/ended', encodeCompletionRecord({ machine: 'm1', bootId: 'b', hash, reason })],
  [
    'states/a.service/m1',
    encodeUnitState({ loadState: 'loaded', activeState: 'failed', subState: 'failed', machine: 'm1', hash, report }),
  ],
  [
    'machines/m1/object',
    encodeMachine({ id: 'm1', publicIp: '192.0.2.1', metadata: { az: 'x' }, engineDisabled: false, version: '1.0.0' }),
  ],
  ['machines/m1/metadata/az', 'y'],
  ['cordon/m1', '{"drain":true}'],
  ['lease/engine-leader', encodeLease({ machine: 'm1', version: 1 })],
  ['engine/version', '1'],
  [
    'brake/held',
    brakeCodec.encode({ lostMachines: ['m1'], wouldMove: 3, moved: 1, allowed: 2, placedUnits: 9, sinceMs: 1 }),
  ],
].map(([key, value]) => `${key}\t${value}`)

fuzz(import.meta.url, {
  examples: [registry.join('\n'), ...registry],
  words: [
    '\n',
    '\t',
    '/',
    '{',
    '}',
    '[]',
    '""',
    '"',
    ':',
    ',',
    'null',
    '\\u001b',
    '\\n',
    '__proto__',
    '\xc3\xa9',
    '\xff',
    'm2',
  ],
  check: (input) => {
    const lines = Buffer.from(input, 'latin1').toString().split('\n')
    const entries = new Map(
      lines.map((line, at) => {
        const [key = '', value = ''] = line.split('\t', 2)
        return [`/f/${key}`, { key: `/f/${key}`, value, revision: toRevision(at + 1) }]
      }),
    )
    const view = createClusterViewReader(keyspace).read(entries.values(), toRevision(lines.length + 1))
    const state = toSchedulerState(view)
    planCluster(state, defaultPolicy)
    for (const unit of view.units.values()) unitCurrentState(view, unit)
    // What people are shown has no control characters, whoever wrote it.
    const shown = [...view.machines.values()].flatMap(({ publicIp, version, effectiveMetadata }) => [
      publicIp,
      version,
      ...Object.entries(effectiveMetadata).flat(),
    ])
    for (const text of shown) expect(text).not.toMatch(/[\0-\x1f\x7f-\x9f]/)
    return `${state.units.length} ${state.machines.length} ${[...view.problems.values()].map(({ problem }) => problem.slice(0, 12))}`
  },
})
