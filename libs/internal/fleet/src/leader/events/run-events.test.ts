import type { AgentUnitReport } from '@cluster/fleet-api'
import { describeEvent } from '@cluster/fleet-api'
import { expect, it } from 'vitest'
import { deriveRunEvents, type RunMemory } from './run-events.ts'

type Spec = readonly [states: string, report: AgentUnitReport]

function textsOf(specs: readonly Spec[]): readonly string[] {
  let memory: RunMemory | undefined
  return specs.flatMap(([states, report]) => {
    const [activeState = '', subState = ''] = states.split('/')
    const derived = deriveRunEvents(memory, {
      loadState: 'loaded',
      activeState,
      subState,
      machine: 'm',
      hash: '',
      report,
    })
    memory = derived.memory
    return derived.events.map(({ fact }) => describeEvent(fact))
  })
}

const reason = { kind: 'exited' as const, text: 'status 7' }
const failing = { status: 'failing', text: 'GET /healthz: 500' } as const
const stop = { kind: 'stop', result: 'done' } as const

it.each<readonly [string, readonly Spec[], readonly string[]]>([
  ['a unit that is only loaded', [['inactive/dead', {}]], []],
  [
    'a health check',
    [
      ['active', { invocation: '1', health: { status: 'starting' } }],
      ['active', { invocation: '1', health: { status: 'passing' } }],
      ['active', { invocation: '1', health: failing }],
      ['active', { invocation: '1', health: failing, ports: { main: 1 } }],
      ['active', { invocation: '1', health: { status: 'passing' } }],
      ['reloading', { invocation: '1', health: { status: 'passing' } }],
      ['inactive', { invocation: '1', job: stop }],
    ],
    ['ready', 'not ready: GET /healthz: 500', 'ready again', 'stopped'],
  ],
  [
    'a unit that never comes up, whose reason stays through the next start',
    [
      ['activating/auto-restart', { invocation: '1', reason }],
      ['activating/start', { invocation: '2', reason, restarts: 1 }],
      ['activating/auto-restart', { invocation: '2', reason, restarts: 1 }],
      ['failed', { invocation: '2', reason, restarts: 1, hasEnded: true }],
    ],
    ['ended: status 7', 'restarted by systemd', 'ended: status 7'],
  ],
  [
    'runs of a timer that are too short to be seen',
    [
      ['inactive', {}],
      ['inactive', { invocation: '1' }],
      ['inactive', { invocation: '2' }],
      ['failed', { invocation: '3', reason }],
    ],
    ['ended with success', 'ended with success', 'ended: status 7'],
  ],
  [
    'a start that the agent postpones',
    [['inactive', { job: { kind: 'start', result: 'running' }, reason: { kind: 'at-most-one', text: 'waits until' } }]],
    ['waits until'],
  ],
  ['a unit that has failed on its last machine', [['inactive', { reason, hasEnded: true }]], []],
  [
    'a restart loop, of which the agent has seen only the first end',
    [
      ['active', { invocation: '2', restarts: 1, lastFailure: reason }],
      ['active', { invocation: '3', restarts: 2 }],
    ],
    ['ended: status 7', 'restarted by systemd', 'ready', 'restarted by systemd', 'ready again'],
  ],
  [
    'the pause of a backup',
    [
      ['active', { invocation: '1' }],
      ['deactivating', { invocation: '1', reason: { kind: 'paused', text: 'is paused' } }],
      ['failed', { invocation: '1', reason: { kind: 'paused', text: 'is paused' } }],
      ['active', { invocation: '2' }],
    ],
    ['ready', 'is paused', 'ready again'],
  ],
  [
    'a failed job that is reset before its next run',
    [
      ['failed', { invocation: '1', reason }],
      ['inactive', { invocation: '1', reason: { kind: 'refused', text: 'systemd could not start it' } }],
    ],
    ['ended: status 7'],
  ],
  ['a unit that cannot be loaded', [['inactive', { reason }]], ['failed: status 7']],
])('%s', (_, specs, texts) => expect(textsOf(specs)).toEqual(texts))

it('a stop in a shutdown is no failure', () => {
  const report = { invocation: '1', reason: { kind: 'stopped' as const, text: 'it was stopped on the machine' } }
  const state = { loadState: 'loaded', activeState: 'inactive', subState: 'dead', machine: 'm', hash: '', report }
  expect(deriveRunEvents(undefined, state, true).events).toEqual([{ fact: { kind: 'stopped', isShutdown: true } }])
})

it.each([
  ['active', 'first', ['succeeded']],
  ['active', 'second', []],
  ['activating', 'second', []],
])(
  'a unit that was %s in the first boot, and is inactive in the %s, has the events %j',
  (activeState, bootId, kinds) => {
    const idle = { loadState: 'loaded', activeState: 'inactive', subState: '', machine: 'm', hash: '', report: {} }
    const { memory } = deriveRunEvents(undefined, {
      ...idle,
      activeState,
      bootId: 'first',
      report: { invocation: '1' },
    })
    expect(deriveRunEvents(memory, { ...idle, bootId }).events.map(({ fact }) => fact.kind)).toEqual(kinds)
  },
)
