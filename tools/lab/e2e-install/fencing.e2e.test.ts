/**
 * Units with `AtMostOne=true` on the package: three members and an agent. Each run appends its invocation and the time to
 * a file that survives a power cut. The machines share one clock, so those files show any overlap.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { asksForEtcd } from '../src/etcd-for-members.ts'
import { until } from '../src/until.ts'
import { type GuideLab, openPackagedCluster } from './guide.ts'

let cluster: GuideLab
const machines = ['m1', 'm2', 'm3', 'm4']
const hostNameOf = (machine: string): string => machine.replace('m', 'node')

const witness = `trap '' TERM; while :; do echo "$INVOCATION_ID $(date +%s%3N)" >> /home/$1.runs; sleep 0.1; done`

async function start(name: string, ...settings: readonly string[]): Promise<void> {
  const text = ['[Service]', `ExecStart=/bin/sh /home/witness ${name}`, ...settings, '[X-Fleet]', 'AtMostOne=true']
  await cluster.sh('m1', `echo '${text.join('\n')}' > ${name}.service; fleetctl start ${name}.service`)
}

type Run = { readonly machine: string; readonly fromMs: number; readonly toMs: number }

/** The runs of a unit, oldest first. */
async function readRuns(name: string, where: readonly string[] = machines): Promise<readonly Run[]> {
  const runs = new Map<string, Run>()
  for (const machine of where) {
    const text = await cluster.sh(machine, `cat /home/${name}.runs 2> /dev/null || :`)
    for (const [, id = '', time] of text.matchAll(/^(\w+) (\d+)$/gm))
      runs.set(id, { machine, fromMs: runs.get(id)?.fromMs ?? Number(time), toMs: Number(time) })
  }
  return [...runs.values()].sort((one, other) => one.fromMs - other.fromMs)
}

/** Waits until a run on one of these machines has written since this call. */
function untilRunning(name: string, where: readonly string[]): Promise<unknown> {
  const sinceMs = Date.now()
  return until(() => readRuns(name, where), {
    what: `a run of ${name} on ${where.join(' or ')}`,
    timeoutMs: 90_000,
    everyMs: 500,
    is: (runs) => runs.some(({ toMs }) => toMs > sinceMs),
  })
}

async function expectNoOverlap(name: string): Promise<void> {
  const runs = await readRuns(name)
  expect(runs.filter(({ fromMs }, at) => fromMs <= (runs[at - 1]?.toMs ?? 0))).toEqual([])
}

const untilStatus = (pattern: RegExp) =>
  until(() => cluster.sh('m1', 'fleetctl status 2>&1 || :'), {
    what: `a status with ${pattern}`,
    timeoutMs: 90_000,
    everyMs: 1000,
    is: (text) => pattern.test(text),
  })

async function placeOn(machine: string): Promise<void> {
  await untilStatus(/4 machines/)
  if ((await readRuns('ledger')).at(-1)?.machine !== machine)
    await cluster.sh('m1', `fleetctl move --yes ledger ${hostNameOf(machine)}`)
  await untilRunning('ledger', [machine])
}

beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 3, agents: 1 })
  for (const machine of machines) await cluster.sh(machine, `cat > /home/witness <<'END'\n${witness}\nEND`)
  await start('ledger', 'Restart=always', 'TimeoutStopSec=2')
})
afterAll(() => cluster?.[Symbol.asyncDispose]())
beforeEach(({ onTestFailed }) =>
  onTestFailed(async () => {
    for (const machine of machines)
      console.error(await cluster.sh(machine, 'journalctl -u fleetd -u ledger -n 25').catch(String))
  }),
)

type Act = (machine: string) => Promise<unknown>
const typing =
  (script: string): Act =>
  (machine) =>
    cluster.sh(machine, script)

it.each<[what: string, machine: string, begin: Act, end: Act]>([
  ['an agent is cut off', 'm4', (machine) => cluster.lab.cut(machine), (machine) => cluster.lab.restore(machine)],
  ['a member is cut off', 'm2', (machine) => cluster.lab.cut(machine), (machine) => cluster.lab.restore(machine)],
  [
    'the fleetd of a member hangs',
    'm3',
    typing('systemctl kill -s STOP fleetd'),
    typing('systemctl kill -s KILL fleetd'),
  ],
  ['the fleetd of an agent is stopped', 'm4', typing('systemctl stop fleetd'), typing('systemctl start fleetd')],
  ['a member loses its power', 'm2', (machine) => cluster.lab.kill(machine), (machine) => cluster.lab.boot(machine)],
])('when %s, the unit ends there before another machine starts it', async (_, machine, begin, end) => {
  await placeOn(machine)
  await begin(machine)
  await untilRunning(
    'ledger',
    machines.filter((other) => other !== machine),
  ).finally(() => end(machine))
  await expectNoOverlap('ledger')
})

it.each(['m3', 'm4'])(
  'a restart of fleetd on %s that takes longer than agent_ttl leaves the unit alone',
  async (machine) => {
    await placeOn(machine)
    const { length } = await readRuns('ledger')
    await cluster.sh(
      machine,
      `mkdir -p /run/systemd/system/fleetd.service.d; cd /run/systemd/system/fleetd.service.d
    printf '[Service]\\nExecStartPre=/bin/sleep 8\\n' > slow.conf; systemctl daemon-reload
    systemctl restart fleetd; rm slow.conf; systemctl daemon-reload`,
    )
    await untilStatus(/4 machines.*is well/s)
    await untilRunning('ledger', [machine])
    expect(await readRuns('ledger')).toHaveLength(length)
  },
)

it.each([
  ['patient', 'SendSIGKILL=no'],
  ['detached', 'KillMode=none'],
])('%s: with %s, a move waits for the process that stays, and status names it', async (name, setting) => {
  await untilStatus(/4 machines/)
  await start(name, setting, 'TimeoutStopSec=1')
  await untilRunning(name, machines)
  const { machine = '' } = (await readRuns(name))[0] ?? {}
  async function endLeftover(): Promise<void> {
    const status = await untilStatus(/left running: .*sh \(PID \d+\)/)
    // Longer than a claim lives.
    await delay(10_000)
    expect(await readRuns(name)).toHaveLength(1)
    const why = await cluster.sh('m1', `fleetctl why ${name} || :`)
    await cluster.sh(machine, /systemctl kill .*\.service/.exec(status + why)?.[0] ?? 'false')
  }
  await Promise.all([cluster.sh('m1', `fleetctl move --yes ${name}`), endLeftover()])
  await untilRunning(
    name,
    machines.filter((other) => other !== machine),
  )
  await expectNoOverlap(name)
})

it('a process that stays is killed when its machine is cut off, before another machine starts the unit', async () => {
  const { machine = '' } = (await readRuns('patient')).at(-1) ?? {}
  await cluster.lab.cut(machine)
  await untilRunning(
    'patient',
    machines.filter((other) => other !== machine),
  ).finally(() => cluster.lab.restore(machine))
  await expectNoOverlap('patient')
})

it.each([
  ['parent', 'KillMode=process', 'fleetctl restart parent'],
  ['slow', 'SendSIGKILL=no', 'fleetctl restart slow'],
  ['crashing', 'KillMode=process', 'systemctl kill --kill-who=main --signal=KILL crashing'],
])('%s: with %s, the next run after "%s" waits for the child that stays', async (name, setting, command) => {
  await untilStatus(/4 machines/)
  const withChild = `ExecStart=/bin/sh -c "(trap '' TERM; timeout -s KILL 12 sh /home/witness ${name}) & exec sleep infinity"`
  await start(name, 'ExecStart=', withChild.replaceAll("'", "'\\''"), setting, 'TimeoutStopSec=1', 'Restart=always')
  await untilRunning(name, machines)
  await cluster.sh((await readRuns(name))[0]?.machine ?? '', command)
  await until(() => readRuns(name), { what: 'a second run', is: (runs) => runs.length === 2 })
  await expectNoOverlap(name)
})

it.each(['stop', 'destroy --yes'])(
  'status names the child that "%s" leaves of a unit without a claim',
  async (verb) => {
    const unit = ['[Service]', 'KillMode=process', 'ExecStart=/bin/sh -c "sleep 999 & exec sleep infinity"']
    const text = [...unit, '[X-Fleet]', 'Global=true'].join('\n')
    await cluster.sh(
      'm1',
      `echo '${text}' > loose.service; fleetctl start loose.service; fleetctl ${verb} loose.service`,
    )
    await cluster.sh('m4', 'systemctl daemon-reload; systemctl restart fleetd')
    const status = await untilStatus(/(loose.service has ended on node\d, and left running: sleep \(PID.*){4}/s)
    for (const [, number, command = ''] of status.matchAll(/on node(\d): (systemctl kill .*)/g))
      await cluster.sh(`m${number}`, command)
    await untilStatus(/^(?!.*left running).*4 machines/s)
  },
)

it('a full /run leaves the unit alone', async () => {
  await placeOn('m4')
  const { length } = await readRuns('ledger')
  await cluster.sh(
    'm4',
    `size=$(df --output=size /run | tail -1); mount -o remount,size=$(($(df --output=used /run | tail -1) + 64))k /run
    cat /dev/zero > /run/filler || sleep 20; rm /run/filler; mount -o remount,size=$((size))k /run`,
  )
  await untilRunning('ledger', ['m4'])
  expect(await readRuns('ledger')).toHaveLength(length)
})

it('when a machine whose systemd hangs is cut off, the unit ends there before another machine starts it', async () => {
  await placeOn('m4')
  // Only a process outside the machine can stop its PID 1.
  const pid = Number(/\d+/.exec(cluster.lab.pathInto('m4', '/'))?.[0])
  await cluster.lab.cut('m4')
  process.kill(pid, 'SIGSTOP')
  try {
    await untilRunning('ledger', ['m1', 'm2', 'm3'])
  } finally {
    process.kill(pid, 'SIGCONT')
    await cluster.lab.restore('m4')
  }
  await expectNoOverlap('ledger')
})

// `cluster recover` exists only for the members' own store.
it.skipIf(asksForEtcd(process.env))(
  'after a mistaken recovery on one member, a restart of another moves no machine to the recovered store',
  async () => {
    await placeOn('m4')
    const since = `--since @${Date.now() / 1000}`
    const readLoadTime = () => cluster.sh('m4', 'stat --format=%y "$(systemctl show -P FragmentPath ledger)"')
    const loadedAt = await readLoadTime()
    await cluster.lab.cut('m3')
    await untilStatus(/failure tolerance/)
    await cluster.sh('m3', 'fleetctl cluster recover --yes')
    await cluster.lab.restore('m3')
    await cluster.sh(
      'm2',
      `mkdir -p /run/systemd/system/fleetd.service.d; cd /run/systemd/system/fleetd.service.d
    printf '[Service]\\nExecStartPre=/bin/sleep 2\\n' > slow.conf; systemctl daemon-reload; systemctl restart fleetd`,
    )
    await untilStatus(/3 machines/)
    await untilRunning('ledger', ['m4'])
    expect(await cluster.sh('m1', `journalctl -u fleetd ${since}`)).not.toContain('using the other members')
    expect(await cluster.sh('m4', 'cat /var/lib/fleet/trust/store-history')).not.toContain('"generation":1')
    // The recovered store assigns the unit to m3, so an agent that followed it would unload the unit. A restart proves
    // nothing: the original store has no quorum while m2 restarts, and a slow host fences the unit meanwhile.
    expect(await readLoadTime()).toBe(loadedAt)
  },
)
