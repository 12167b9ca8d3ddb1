/** The simulated operator: its first seeds, and scripts that must keep every promise. */

import { readdirSync, readFileSync } from 'node:fs'
import { sampleSeeds } from '@cluster/testing/support/sample-size'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import { afterAll, expect, it } from 'vitest'
import { bundleSimulation } from '../src/bundle.ts'
import { drawScript } from '../src/operator/draw-script.ts'
import { scriptLines } from '../src/operator/script.ts'
import { isFailureKey } from '../src/oracle/promises.ts'
import { openScriptRunner } from '../src/run-operator.ts'

const bundle = await bundleSimulation(projectRoot, undefined, 'script')
const runner = openScriptRunner(bundle)
afterAll(() => runner[Symbol.asyncDispose]())

const regressionFolder = `${import.meta.dirname}/regressions`

/** Runs a script that must keep every promise. */
async function expectNoFailure(script: string) {
  const outcome = await runner.run(scriptLines(script))
  expect(outcome.failures, outcome.transcript.join('\n')).toEqual([])
  return outcome
}

it.each(sampleSeeds(80))('seed %i keeps every promise', async (seed) => {
  const { failures } = await runner.run(drawScript(seed))
  expect(failures, `npm run simulate -- --operator --seed ${seed}`).toEqual([])
})

it.each(readdirSync(regressionFolder))('the script %s keeps every promise', async (file) => {
  await expectNoFailure(readFileSync(`${regressionFolder}/${file}`, 'utf8'))
})

it.each([
  ['a move', [2, 3, 4, 5, 6, 7, 8, 9], 'fleetctl move sync.service m3'],
  ['an update', [12, 13, 14, 15], 'edit notes/db.service version=2\nfleetctl apply --yes notes/'],
])('a job outlives a crash of the leader in %s', async (_, writes, change) => {
  // The first application fills the leader's machine. The change begins at 30 s, and the next leader takes over at 35 s.
  for (const write of writes) {
    const { transcript } = await expectNoFailure(`
      write shop/app@.service Port=8081 Replicas=1
      fleetctl apply --yes shop/
      write notes/db.service Port=5432
      write notes/sync.service work=10 BindsTo=db.service MachineOf=db.service
      write notes/sync.timer OnCalendar=*:*:34
      fleetctl apply --yes notes/
      sleep 17
      crash-leader ${write} lost 15
      ${change}
      sleep 15
    `)
    // Otherwise the leader makes fewer writes by now, or at other times, and the script misses the job's start at 34 s.
    expect(transcript.join('\n'), `write ${write}`).toMatch(/^ *3[0-3]\.\d the fleetd of \w+ crashes$/m)
  }
})

it.each([
  ['budget/step', true],
  ['budgets/step', false],
  ['budget', false],
])('--find accepts %s: %s', (key, isValid) => expect(isFailureKey(key)).toBe(isValid))

it('a seed gives the same run in a new worker as in one that has run others', async () => {
  await using fresh = openScriptRunner(bundle)
  const outcome = await fresh.run(drawScript(5))
  expect(outcome.transcript.length).toBeGreaterThan(30)
  expect(await runner.run(drawScript(5))).toEqual(outcome)
})

it('a database waits for its machine through a drain and a power cut', async () => {
  const { succeeded } = await expectNoFailure(`
    write shop/db.service StateDirectory=shop Port=5432 replay=5
    fleetctl apply --yes shop/
    fleetctl drain --yes @db
    power-off @db
    sleep 30
    settle
    fleetctl status
  `)
  expect(succeeded).toEqual(['apply', 'uncordon', 'status'])
})

it('a large file is updated without the member that took its upload, and rolled back without another', async () => {
  const { succeeded } = await expectNoFailure(`
    cluster machines=4
    write shop/web@.service Replicas=2 Port=auto DrainSec=0 MinReadySec=2 File=web.bin
    fleetctl apply --yes shop/
    power-off m1
    sleep 20
    edit shop/web@.service version=2
    fleetctl apply --yes shop/
    repair m1
    power-off m2
    sleep 20
    fleetctl rollback --yes shop/
    settle
  `)
  expect(succeeded.slice(0, 3)).toEqual(['apply', 'apply', 'rollback'])
})

it('a removed label moves instances within their budget', () =>
  expectNoFailure(`
    cluster machines=2
    write units/api@.service MaxUnavailable=1 MachineMetadata=pool=a
    write units/announce@.service
    write units/ledger.service
    fleetctl start units/api@1.service units/api@2.service units/api@3.service units/announce@1.service units/announce@2.service units/announce@3.service units/ledger.service
    fleetctl machine label --yes @api pool-
  `))

it('a version that systemd skips reaches one instance, also in a retry', async () => {
  const { transcript } = await runner.run(
    scriptLines(`
    write units/api@.service Port=auto MaxUnavailable=1
    fleetctl start units/api@1.service units/api@2.service
    edit units/api@.service ConditionPathExists=/etc/missing
    fleetctl start --replace units/api@1.service units/api@2.service
    fleetctl start --replace units/api@1.service units/api@2.service
  `),
  )
  expect(transcript.filter((line) => line.includes('Not replaced: api@2'))).toHaveLength(2)
})

it('a replacement waits while a lost instance uses up the budget', () =>
  expectNoFailure(`
    write units/api@.service Port=auto MaxUnavailable=1 Conflicts=api@*.service
    fleetctl start units/api@1.service units/api@2.service units/api@3.service
    power-off @api@3
    sleep 20
    edit units/api@.service version=2
    fleetctl start --replace units/api@1.service units/api@2.service
  `))

it('an instance does not count as ready with the state of an earlier boot', () =>
  expectNoFailure(`
    cluster members=0
    write notes/app@.container PublishPort=8081:80 Port=8081 Replicas=3 start=3
    fleetctl apply --yes notes/
    power-off @app
    sleep 8
    timeout 20 fleetctl restart 'app*'
    repair m1 m2 m3
    sleep 3
  `))

it('what-if moves nothing without a quorum', () =>
  expectNoFailure(`
    cluster members=1
    write shop/web@.service Replicas=1
    fleetctl apply --yes shop/
    verify fleetctl what-if lose @web
  `))

it('what-if knows that the brake holds', () =>
  expectNoFailure(`
    cluster members=0
    write shop/web@.service Replicas=6
    fleetctl apply --yes shop/
    verify fleetctl what-if lose m2 m3
  `))

it('what-if says that the destination of a step depends on timing', () =>
  expectNoFailure(`
    cluster machines=4
    write shop/web@.service Port=auto Replicas=3
    write shop/db.service StateDirectory=shop
    write shop/side@.service BindsTo=web@%i.service After=web@%i.service MachineOf=web@%i.service
    fleetctl apply --yes shop/
    verify fleetctl what-if drain m4
  `))

it('the plan of an update has the units that restart with a changed one', () =>
  expectNoFailure(`
    write shop/web.service
    write shop/side.service BindsTo=web.service After=web.service MachineOf=web.service
    fleetctl apply --yes shop/
    edit shop/web.service version=2
    verify fleetctl diff shop/
  `))

it('a unit that moves while its machine loads it starts only at its new place', () =>
  expectNoFailure(`
    write shop/web@.service Replicas=3 DrainSec=1
    fleetctl apply --yes shop/ &
    timeout 0.055 fleetctl reboot --yes --all
    fleetctl drain --yes m3
  `))

it('a restart of a folder does not run a job that is only loaded', async () => {
  const { succeeded } = await expectNoFailure(`
    write notes/wipe.container work=3 manual=1
    fleetctl start notes/
    fleetctl restart notes/
  `)
  expect(succeeded).toEqual(['start', 'restart'])
})

it('an update does not run the job of a timer that was stopped', () =>
  expectNoFailure(`
    write shop/dump.service work=10
    write shop/dump.timer OnCalendar=*:*:5
    fleetctl apply --yes shop/
    fleetctl stop dump.service
    edit shop/dump.service version=2
    fleetctl apply --yes shop/
    sleep 2
  `))

it.each(['MaxSurge=0', 'MaxSurge=1'])(
  'status reports an update with %s that waits for an unloaded unit',
  async (surge) => {
    await expectNoFailure(`
    write shop/web@.service Replicas=2 StartAfter=db.service ReadyTimeoutSec=20 ${surge}
    write shop/db.service
    fleetctl apply --yes shop/
    edit shop/web@.service version=2
    fleetctl apply --yes --no-block shop/
    fleetctl unload db.service
    settle
  `)
  },
)

it('the rollback of a revision that removes a database does not downgrade it', () =>
  expectNoFailure(`
    write shop/web@.service Port=auto Replicas=2 Restart=always
    write shop/db.service StateDirectory=shop Port=5432
    fleetctl apply --yes shop/
    edit shop/web@.service crash=0.2
    edit shop/db.service version=2
    fleetctl apply --yes shop/
    sleep 10
    rm shop/db.service
    fleetctl apply --yes --prune shop/
  `))

it('a restart that overtakes a stop leaves the unit running', async () => {
  const { succeeded } = await expectNoFailure(`
    write shop/web.service Port=auto
    fleetctl apply --yes shop/
    cut @web
    fleetctl stop --no-block web
    fleetctl restart web &
    sleep 0.5
    settle
    fleetctl status shop/
  `)
  expect(succeeded).toEqual(['apply', 'stop', 'restart', 'status'])
})

it('a renamed container stays with its volume', () =>
  expectNoFailure(`
    write notes/app@.container
    write notes/pg.container Volume=notes:/data
    fleetctl apply --yes notes/
    mv notes/pg.container notes/pg2.container
    fleetctl apply --yes --prune notes/
  `))

it('the script of two applications on one network deploys both and restores, so that it checks something', async () => {
  const script = readFileSync(`${regressionFolder}/data.two-applications-on-one-network.txt`, 'utf8')
  const { succeeded } = await runner.run(scriptLines(script))
  expect(succeeded.filter((name) => name === 'apply')).toHaveLength(2)
  expect(succeeded).toContain('data restore')
})
