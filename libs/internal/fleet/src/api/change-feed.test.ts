import { createHash } from 'node:crypto'
import { toRevision } from '@cluster/kv/internal'
import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import type { ObservedCluster, RegistryChange } from '../observed-cluster.ts'
import { encodeJobObject, encodeMachine, encodeUnitState, encodeUnitText } from '../registry/codec.ts'
import { createKeyspace } from '../registry/keyspace.ts'
import { createClusterViewReader } from '../registry/view-reader.ts'
import { createChangeFeed } from './change-feed.ts'

const keyspace = createKeyspace('/f')
const about = { publicIp: '', metadata: {}, engineDisabled: false, version: '' }
const text = '[Service]\nExecStart=/bin/true\n'
const hash = createHash('sha1').update(text).digest('hex')
const state = { loadState: 'loaded', activeState: 'active', subState: 'running', hash }

it.each(['b1', 'b2'])(
  'reports the unchanged keys of unit states as changed when their machine registers (boot %s)',
  (bootId) => {
    const entries = ['m1', 'm2'].map((machine) => ({
      key: keyspace.unitState('a.service', machine),
      value: encodeUnitState({ ...state, machine, report: {}, bootId: 'b1' }),
      revision: toRevision(1),
    }))
    const machine = {
      key: keyspace.machine('m1'),
      value: encodeMachine({ id: 'm1', ...about, bootId }),
      revision: toRevision(2),
    }
    const unit = [
      { key: keyspace.unitText(hash), value: encodeUnitText(text), revision: toRevision(1) },
      {
        key: keyspace.jobObject('a.service'),
        value: encodeJobObject({ name: 'a.service', hash }),
        revision: toRevision(1),
      },
    ]
    let at = 5
    const view = () => createClusterViewReader(keyspace).read([...entries, ...unit, machine], toRevision(at))
    const listeners: Parameters<ObservedCluster['onChange']>[0][] = []
    const feed = createChangeFeed({ view, onChange: (listener) => void listeners.push(listener) }, createManualClock())
    const change = (keys: RegistryChange['keys'], resync: boolean): void => {
      for (const listener of listeners) listener({ units: new Set(), machines: new Set(), keys, resync }, view())
    }
    change([], true)
    at = 6
    change([keyspace.parse(machine.key)], false)
    expect(feed.since(5)).toEqual([
      { kind: 'machine', machine: 'm1' },
      { kind: 'state', unit: 'a.service', machine: 'm1' },
      { kind: 'unit', unit: 'a.service' },
    ])
  },
)
