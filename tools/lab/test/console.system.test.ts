/** The console's main flows in Chromium, by keyboard, through `fleetctl console` on a live cluster. */
import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  activate,
  failedRequest,
  hasChromium,
  headline,
  type LiveCluster,
  launchChromium,
  openLiveCluster,
  openTab,
} from './live-console.ts'

describe.skipIf(!hasChromium)('the console (Debian package chromium)', () => {
  let live: LiveCluster
  let browser: Browser
  beforeAll(async () => {
    live = await openLiveCluster()
    browser = await launchChromium()
    writeFileSync(join(live.cwd, 'input'), 'the first line\n')
    writeFileSync(join(live.cwd, 'tail.service'), `[Service]\nExecStart=/usr/bin/env tail -f ${live.cwd}/input\n`)
    await live.fleetctl('start --no-block gpu.service tail.service')
  })
  afterAll(() => Promise.all([browser?.close(), live?.close()]))

  it('follows a log', async () => {
    const page = await openTab(browser, (await live.startConsole('console tail')).link)
    await headline(page, /^tail runs on node/)
    await page.keyboard.press('l')
    const log = page.getByRole('region', { name: 'Log lines' })
    await log.getByText('the first line').waitFor()
    appendFileSync(join(live.cwd, 'input'), 'a <b>later</b> line\n')
    await log.getByText('a <b>later</b> line').waitFor()
  })

  it('stops the log of a user who is revoked, and says why', async () => {
    await live.logIn('ann', 'viewer')
    const page = await openTab(browser, (await live.startConsole('console tail', live.laptop)).link, failedRequest)
    await page.getByRole('tab', { name: 'Log' }).click()
    await page.getByText('the first line').waitFor()
    await live.fleetctl('auth revoke --yes ann')
    await page.getByText('Stopped', { exact: true }).waitFor()
    expect(await page.locator('.log-notices').innerText()).toMatch(/log in|login|token/i)
  })

  it('shows what a unit uses', async () => {
    const page = await openTab(browser, (await live.startConsole('console tail')).link)
    await page.getByRole('tab', { name: 'Usage' }).click()
    await page
      .getByRole('region', { name: 'Memory' })
      .locator('b', { hasText: /^[\d.]+[KM]$/ })
      .waitFor()
    await page
      .getByRole('region', { name: 'CPU' })
      .locator('b', { hasText: /^\d+%$/ })
      .waitFor()
  })

  it('previews a drain, and runs it', async () => {
    const from = await live.machineOf('tail.service')
    const page = await openTab(browser, (await live.startConsole(`console ${from.name}`)).link)
    await activate(page.getByRole('button', { name: 'Drain', exact: true }))
    const dialog = page.getByRole('dialog', { name: `Drain ${from.name}?` })
    const move = await dialog.getByRole('listitem').filter({ hasText: 'tail' }).innerText()
    expect(await live.fleetctl('list-machines')).not.toContain('drain')
    await activate(dialog.getByRole('button', { name: `Drain ${from.name}` }))
    await headline(page, new RegExp(`^${from.name} is drained`))
    expect(move.match(/node\d/g)).toEqual([from.name, (await live.machineOf('tail.service', from)).name])
    await activate(page.getByRole('button', { name: 'Uncordon' }))
    await headline(page, new RegExp(`^${from.name} has`))
  })

  it('leads from the overview to why a unit waits, and applies the remedy', async () => {
    const page = await openTab(browser, (await live.startConsole()).link)
    await activate(page.getByRole('main').getByRole('link', { name: /gpu/ }).first())
    await headline(page, /^gpu waits for a machine/)
    const reason = page.getByRole('listitem').filter({ hasText: '3 machines' })
    await reason.getByText('MachineMetadata=gpu=yes').waitFor()
    const remedy = page
      .getByRole('listitem')
      .filter({ hasText: /Relabel node\d gpu=yes/ })
      .first()
    const [machine] = /node\d/.exec(await remedy.innerText()) ?? []
    await activate(remedy.getByRole('button', { name: 'Label' }))
    await headline(page, new RegExp(`^gpu runs on ${machine}`))
    expect((await live.machineOf('gpu.service')).name).toBe(machine)
  })
})
