/** Health checks, ports and the drain on the package, where fleetd runs in its sandbox. */
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { readUnitState } from '../src/unit-on-machine.ts'
import { until } from '../src/until.ts'
import { type GuideLab, openPackagedCluster } from './guide.ts'
import { client, node, server } from './web-load.ts'

let cluster: GuideLab
beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 1, agents: 1 })
  for (const machine of ['m1', 'm2']) await cluster.sh(machine, write('/opt/server.cjs', server))
}, 600_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())
afterEach(() => sh('fleetctl list-unit-files --no-legend --fields unit | xargs -r fleetctl destroy'), 300_000)

const sh = (script: string): Promise<string> => cluster.sh('m1', script)
const write = (path: string, text: string): string => `cat > ${path} <<'END'\n${text}\nEND\n`
const web = (...fleet: string[]): string =>
  `[Service]\nExecStart=${node} /opt/server.cjs \${PORT}\nDynamicUser=yes\n[X-Fleet]\nPort=http:auto\n${fleet.join('\n')}`
/** Starts a unit on m1. */
const start = (name: string, text: string): Promise<string> =>
  sh(
    `${write(`${name}.service`, text)}echo "MachineID=$(cat /etc/machine-id)" >> ${name}.service; fleetctl start ${name}`,
  )

type Listed = { ready: boolean; health: { text?: string }; ports: { http: number }; startedAt: string }
const listed = async (unit: string): Promise<Listed> =>
  JSON.parse(await sh(`fleetctl list-units --output json ${unit}`))[0]
const untilListed = (unit: string, what: string, is: (state: Listed) => boolean) =>
  until(() => listed(unit), { what: `${unit} ${what}`, is, timeoutMs: 60_000 })
const untilPrints = (script: string, printed: string) =>
  until(() => sh(script), {
    what: `${script} prints ${printed}`,
    is: (text) => text.trim() === printed,
    timeoutMs: 60_000,
  })

it('http and tcp checks decide readiness, which survives a restart of fleetd together with the port', async () => {
  await start('web', web('HealthCheck=http /healthz', 'DrainSec=0'))
  await start('tcp', web('DrainSec=0'))
  const [before, tcp] = [await listed('web'), await listed('tcp')]
  expect([before.ready, tcp.ready]).toEqual([true, true])
  expect(String(before.ports.http)).toMatch(/^2\d{4}$/)
  expect(tcp.ports).not.toEqual(before.ports)
  await sh('systemctl restart fleetd')
  expect(await listed('web')).toEqual(before)

  await sh('touch /run/broken')
  await untilListed('web', 'is not ready', ({ ready }) => !ready)
  expect(await sh('fleetctl status || true')).toMatch(/web.service is not ready on .*: GET \/healthz: 500/)
  expect(await sh('fleetctl status web')).toContain('Ready: no: GET /healthz: 500')
  await sh('rm /run/broken; sed -i s/healthz/ready/ web.service; fleetctl start --replace web')
  const after = await listed('web')
  expect(after).toMatchObject({ ready: true, ports: before.ports })
  expect(Date.parse(after.startedAt)).toBeGreaterThan(Date.parse(before.startedAt))
})

it("an exec check has the unit's dynamic user, environment and directories, and is killed at its limit", async () => {
  const check = [
    'test -O "$STATE_DIRECTORY/up" -a -O /tmp/up -a -O "$RUNTIME_DIRECTORY/up" -a "$WHO" = db.service -a -n "$PORT"',
    "{ echo 'it is not up'; exit 3; }; if [ -e /run/hang ]; then setsid sleep 7777 & sleep 7777; fi",
  ].join(' || ')
  await start(
    'db',
    `[Service]
ExecStart=/bin/sh -c 'touch %S/db/up /tmp/up %t/db/up; exec sleep infinity'
DynamicUser=yes\nPrivateTmp=yes\nStateDirectory=db\nRuntimeDirectory=db\nEnvironment=WHO=%n
[X-Fleet]\nPort=auto\nDrainSec=0\nSticky=yes\nHealthIntervalSec=1\nHealthCheck=exec ${check}`,
  )
  const companions = "systemctl list-units --all --plain --no-legend 'fleet-health-*' | wc -l"
  await untilPrints(companions, '1')
  await sh('systemctl kill --signal KILL fleetd; touch /run/hang')
  const hung = await untilListed('db', 'fails by the limit', ({ health }) => /killed after 1 s/.test(health.text ?? ''))
  expect(hung.ready).toBe(false)
  await sh('rm /run/hang')
  await untilListed('db', 'is ready', ({ ready }) => ready)
  await untilPrints("pgrep -cxf 'sleep 7777' || true", '0')
  await untilPrints(companions, '1')

  await sh('rm /run/db/up')
  await untilListed('db', 'fails', ({ health }) => health.text === 'the check exited with status 3: it is not up')
  await sh('fleetctl stop db')
  await untilPrints(companions, '0')
})

it('the drain is skipped for a process that is dead, and when the permit of AtMostOne= has ended', async () => {
  const text = `[Service]
ExecStart=/bin/sleep infinity\nExecStop=+/bin/touch /run/stopped\nDynamicUser=yes\nTimeoutStopSec=10min
[X-Fleet]\nAtMostOne=true\nDrainSec=1h`
  await start('single', text)
  await sh('systemctl kill --signal TERM single')
  await untilPrints('systemctl is-active single || true', 'inactive')
  await sh('rm /run/stopped; fleetctl start single; systemctl kill --signal STOP fleetd')
  try {
    await untilPrints('ls /run/stopped', '/run/stopped')
  } finally {
    await sh('systemctl kill --signal CONT fleetd')
  }
  // The only member was paused, and may answer 503 at first. A new permit shows that its store works again.
  await untilPrints('systemctl is-active single || true', 'active')
  await sh('sed -i /DrainSec/d single.service; fleetctl start --replace single')
})

it('a client that follows the ready instances loses no request in restarts, a stop and a shutdown', async () => {
  const files = write('web@.service', web()) + write('edge.service', web('Global=true')) + write('client.mjs', client)
  await sh(`${files}fleetctl start web@1 web@2 edge`)
  const running = sh(`${node} client.mjs`)
  try {
    await untilPrints('ls /run/client-runs', '/run/client-runs')
    const { invocationId } = await readUnitState(cluster.lab, 'm1', 'edge.service')
    await sh('fleetctl restart web@1 & systemctl restart edge; wait $!')
    expect((await readUnitState(cluster.lab, 'm1', 'edge.service')).invocationId).not.toBe(invocationId)
    await sh('fleetctl stop web@2; fleetctl start web@2')
    await cluster.sh('m2', 'systemctl poweroff --no-block')
    await untilPrints('fleetctl list-units --state ready --no-legend --fields host | xargs', 'node1 node1 node1')
  } finally {
    await sh('touch /run/enough')
  }
  const { served, lost } = JSON.parse(await running)
  expect(lost).toEqual([])
  expect(served).toBeGreaterThan(50)
})
