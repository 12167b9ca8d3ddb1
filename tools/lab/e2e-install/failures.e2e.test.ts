/** Deployments that fail on packaged machines, and what fleetctl and the console say about each after its rollback. */
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { until } from '../src/until.ts'
import { launchChromium, openTab, startConsole } from '../test/live-console.ts'
import {
  deployFailure,
  type FailingDeployment,
  failingDeployments,
  openFailureCluster,
  outOfMemoryDeployments,
} from './failures.ts'
import { type GuideLab, lastLine } from './guide.ts'

let guideLab: GuideLab
beforeAll(async () => {
  guideLab = await openFailureCluster()
}, 600_000)
afterAll(() => guideLab?.[Symbol.asyncDispose]())

async function expectCause(deployment: FailingDeployment): Promise<void> {
  const { name, cause, detail } = deployment
  const { sh } = guideLab
  const applied = await deployFailure(guideLab, deployment)
  const later = [await sh('m1', `! fleetctl status ${name}/`), await sh('m1', `fleetctl history ${name}/ 2`)]
  for (const text of [applied, ...later]) {
    const [, evidence = '', command = 'false'] = /rolled.back(.*)all of its log: ([^\n]*)/s.exec(text) ?? []
    expect(evidence, text).toMatch(cause)
    expect(await sh('m1', command)).toMatch(detail)
  }
}

it.concurrent.for(failingDeployments)(
  'apply, status and history name the cause of $name, and give all output',
  expectCause,
)

it('the console names each cause one click from its first screen, and gives all output', async () => {
  const endpoint = `unix://${guideLab.lab.pathInto('m1', '/run/fleet.sock')}`
  const { link } = await startConsole(['console', '--no-open'], { FLEETCTL_ENDPOINT: endpoint })
  const browser = await launchChromium()
  onTestFinished(() => browser.close())
  const page = await openTab(browser, link)
  for (const { name, cause, detail } of failingDeployments) {
    await page.getByRole('navigation').getByRole('link', { name: 'Overview' }).click()
    await page.getByRole('button', { name: /^Show \d+ more/ }).click()
    await page.getByRole('link', { name: `Review ${name}` }).click()
    expect(await page.locator('.update-failure').innerText()).toMatch(cause)
    await page.getByRole('link', { name: 'Show all output' }).click()
    const downloading = page.waitForEvent('download')
    await page.getByRole('button', { name: 'Download' }).click()
    expect(readFileSync(await (await downloading).path(), 'utf8')).toMatch(detail)
  }
})

it('a kill by the kernel for lack of memory is named as such', async ({ skip }) => {
  const controllers = await guideLab.sh('m2', 'cat /sys/fs/cgroup/cgroup.controllers')
  skip(!/\bmemory\b/.test(controllers), 'this host gives the lab no memory controller')
  await Promise.all(outOfMemoryDeployments.map(expectCause))
})

it('after a restart of fleetd, only an admin reads the lines of a unit whose secret has left', async () => {
  const { sh } = guideLab
  await sh('m2', 'test -z "$(ls /run/fleet/secrets)"; systemctl restart fleetd')
  const read = () => sh('m1', 'fleetctl logs --revision 2 password/')
  await until(read, { what: 'the link of the agent', timeoutMs: 60_000, is: (text) => text.includes('hunter22') })
  await sh('m1', lastLine(await sh('m1', 'fleetctl auth login-line bob --role viewer')))
  const shown = await read()
  expect([shown.includes('withheld'), shown.includes('hunter22')]).toEqual([true, false])
  expect(await sh('m1', 'fleetctl logs --revision 2 module/')).toContain('left-pad')
})
