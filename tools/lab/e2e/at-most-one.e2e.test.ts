/**
 * A unit with AtMostOne=true never runs twice: the journals of the machines prove it. They share one monotonic clock. The
 * unit is as stubborn as can be: it ignores SIGTERM, restarts always, and a unit that must stop before it takes long.
 */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { readUnitState, waitForUnitMachine } from '../src/unit-on-machine.ts'
import { until } from '../src/until.ts'
import {
  everyMachineListed,
  fleetctl,
  fleetctlDone,
  freshCluster,
  idOf,
  machineNames,
  service,
  theLab,
  untilLogged,
} from './scenario.ts'

const unit = 'only.service'
const files = {
  [unit]: `[Service]
ExecStart=/bin/sh -c 'trap "" TERM; while :; do echo alive; sleep 0.2; done'
Restart=always
TimeoutStopSec=2
[X-Fleet]
AtMostOne=true
`,
  'bound.service': `[Unit]\nBindsTo=${unit}\nAfter=${unit}\n${service(`ExecStop=/bin/sleep 6\n[X-Fleet]\nMachineOf=${unit}\n`)}`,
}
const timeoutMs = 90_000

/** By invocation: from the first line that the unit printed to its last one. */
const runs = new Map<string, { readonly machine: string; readonly fromMs: number; toMs: number }>()

async function readJournal(machine: string): Promise<void> {
  const text = await theLab().run(machine, [
    'journalctl',
    '--output=json',
    '--output-fields=_SYSTEMD_INVOCATION_ID',
    `_SYSTEMD_UNIT=${unit}`,
  ])
  for (const line of text.split('\n').filter((one) => one !== '')) {
    const { _SYSTEMD_INVOCATION_ID: id, __MONOTONIC_TIMESTAMP: microseconds } = JSON.parse(line)
    const atMs = Number(microseconds) / 1000
    runs.set(id, { machine, fromMs: runs.get(id)?.fromMs ?? atMs, toMs: atMs })
  }
}

/** Waits until a run that is not among the known ones has printed for a second on one of the machines. */
const untilNewRun = (known: ReadonlySet<string>, machines: readonly string[]) =>
  until(
    async () => {
      await Promise.all(machines.map(readJournal))
      return [...runs].filter(
        ([id, run]) => !known.has(id) && machines.includes(run.machine) && run.toMs - run.fromMs > 1000,
      )
    },
    { what: `a new run on ${machines.join(' or ')}`, timeoutMs, everyMs: 1000, is: (found) => found.length > 0 },
  )

/** Where both units run, and which runs there have been. */
async function settled(): Promise<{ readonly place: string; readonly known: ReadonlySet<string> }> {
  await everyMachineListed()
  const place = await waitForUnitMachine(theLab(), 'bound.service', { timeoutMs })
  await Promise.all(machineNames.map(readJournal))
  return { place, known: new Set(runs.keys()) }
}

async function expectOneAtATime(): Promise<void> {
  await settled()
  const inOrder = [...runs.values()].sort((one, other) => one.fromMs - other.fromMs)
  expect(inOrder.length).toBeGreaterThan(1)
  expect(
    inOrder.filter(({ fromMs }, at) => fromMs <= (inOrder[at - 1]?.toMs ?? 0)),
    JSON.stringify(inOrder),
  ).toEqual([])
}

beforeAll(async () => {
  await freshCluster()
  await fleetctlDone(`start --no-block ${Object.keys(files).join(' ')}`, { files })
})
afterAll(freshCluster)

type Act = (machine: string) => Promise<unknown>
const systemctl =
  (...words: readonly string[]): Act =>
  (machine) =>
    theLab().run(machine, ['systemctl', ...words])

const faults: readonly (readonly [what: string, begin: Act, end: Act])[] = [
  ['is cut off', (machine) => theLab().cut(machine), (machine) => theLab().restore(machine)],
  [
    'has a fleetd that hangs',
    systemctl('kill', '--signal=STOP', 'fleetd'),
    systemctl('kill', '--signal=KILL', 'fleetd'),
  ],
  ['stops its fleetd', systemctl('stop', 'fleetd'), systemctl('start', 'fleetd')],
  [
    'is drained',
    (machine) => fleetctl(`drain --yes ${idOf(machine)}`),
    (machine) => fleetctlDone(`uncordon ${idOf(machine)}`),
  ],
  [
    'loses its power',
    async (machine) => {
      // Its journal is gone with it, so its last run counts until the cut.
      const last = [...runs.values()].findLast((run) => run.machine === machine)
      const cutMs = await theLab().kill(machine)
      if (last !== undefined) last.toMs = cutMs
    },
    (machine) => theLab().boot(machine),
  ],
]

const chosen = process.env['CLUSTER_AT_MOST_ONE_FAULTS'] === 'all' ? faults : faults.slice(0, 2)

it.each(chosen)('a machine that %s has ended the unit before another one starts it', async (_what, begin, end) => {
  const { place, known } = await settled()
  await begin(place)
  try {
    await untilNewRun(
      known,
      machineNames.filter((name) => name !== place),
    )
  } finally {
    await end(place)
  }
  await expectOneAtATime()
})

it('while no machine reaches the store it is stopped and cannot be started; then it comes back by itself', async () => {
  const lab = theLab()
  const { place, known } = await settled()
  for (const machine of machineNames) await lab.cut(machine)
  await until(() => readUnitState(lab, place, unit), {
    what: 'its end',
    timeoutMs,
    everyMs: 500,
    is: ({ mainPid }) => mainPid === 0,
  })
  expect((await lab.exec(place, ['systemctl', 'start', unit])).code).not.toBe(0)
  await untilLogged(place, `Stopping ${unit}`, '--identifier=fleet-permit')
  for (const machine of machineNames) await lab.restore(machine)
  await untilNewRun(known, machineNames)
  await expectOneAtATime()
})
