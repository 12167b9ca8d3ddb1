import { readFileSync } from 'node:fs'
import type { Page } from 'playwright-core'
import { describe, expect, it, onTestFinished } from 'vitest'
import { chromiumPath, control, headline, press, setUpChromium, visit } from './playground-harness.ts'

const { openPlayground } = setUpChromium()

const editorOf = (page: Page) => page.getByRole('textbox', { name: 'Unit file' })

async function append(page: Page, text: string): Promise<void> {
  await editorOf(page).press('Control+End')
  await page.keyboard.type(text)
}

/** Adds `upgrade(version)` to the page. From then on, the worker's values of `navigation` have that version. */
const upgradeScript = `globalThis.Worker = class extends Worker {
  constructor(...args) {
    super(...args)
    let last, version = '1.0.0'
    this.addEventListener('message', ({ data }) => {
      if (data?.reply?.value?.servedBy === undefined) return
      data.reply.value.version = version
      last = data
    })
    globalThis.upgrade = (next) => {
      version = next
      this.dispatchEvent(new MessageEvent('message', { data: structuredClone(last) }))
    }
  }
}`

describe.skipIf(chromiumPath === undefined)('the editor in Chromium (Debian package chromium)', () => {
  it('fixes a finding, starts a unit, and gives a patch for an instance, all by keys', async () => {
    const page = await openPlayground({ scene: 'shop' })
    await visit(page, '/editor')
    await append(page, 'RestratSec=5\n')
    await headline(page, 'hello.service has 1 warning')
    await page.keyboard.press('Tab')
    expect(await page.locator('.cm-content:focus').count()).toBe(0)
    await expect
      .poll(async () => {
        await page
          .getByRole('button', { name: /^Fix/ })
          .press('Enter', { timeout: 1000 })
          .catch(() => undefined)
        return await editorOf(page).innerText()
      })
      .toContain('RestartSec=5')
    await headline(page, 'hello.service is valid')
    await page.getByRole('button', { name: 'Start', exact: true }).press('Enter')
    await headline(page, /^hello runs on/)

    await visit(page, '/editor?unit=web@1.service')
    await append(page, 'Canary=1\n')
    expect(await page.getByRole('button', { name: 'Save' }).count()).toBe(0)
    await page.getByRole('insertion').getByText('Canary=1').waitFor()
    const download = page.waitForEvent('download')
    await page.getByRole('button', { name: 'Download patch', disabled: false }).press('Enter')
    expect(readFileSync(await (await download).path(), 'utf8')).toMatch(/^\+\+\+ b\/web@\.service$.*^\+Canary=1$/ms)
  })

  it("shows another person's change of the same unit, saves nothing over it, and merges it", async () => {
    const page = await openPlayground({ scene: 'shop' })
    await visit(page, '/editor?unit=redis.service')
    await editorOf(page).getByText('ExecStart=').waitFor()
    const stored = (await editorOf(page).locator('.cm-line').allTextContents()).join('\n')
    await append(page, 'Nice=7\n')
    const text = stored.replace(/^Description=.*/m, 'Description=Theirs')
    const body = JSON.stringify({ text, desiredState: 'launched' })
    await control(page, { kind: 'request', method: 'PUT', path: '/fleet/v1/units/redis.service/text', body })
    await headline(page, 'Someone else has changed redis.service')
    await page.getByRole('insertion').getByText('Description=Theirs').waitFor()
    expect(await page.getByRole('button', { name: 'Save' }).isDisabled()).toBe(true)

    await press(page, 'Merge it into my draft')
    await press(page, 'Save')
    await press(page.getByRole('dialog'), 'Replace redis')
    await headline(page, /^redis runs on/)
    for (const line of ['Description=Theirs', 'Nice=7']) await page.locator('.unit-text').getByText(line).waitFor()
  })

  it('offers to reload after an upgrade, or if a file is gone, and keeps the draft', async () => {
    const first = await openPlayground({ scene: 'shop' })
    // A tab of its own, because the missing file is a browser error.
    const page = (await first.context().browser()?.newPage()) ?? expect.unreachable()
    onTestFinished(() => page.close())
    page.setDefaultTimeout(90_000)
    await page.addInitScript(upgradeScript)
    await page.goto(`${first.url().split('#')[0]}#scene=shop`)
    await first.close()
    await page
      .getByRole('navigation')
      .getByText(/^through /)
      .waitFor()
    await visit(page, '/editor?unit=redis.service')
    await append(page, 'Nice=7\n')

    await page.route('**/events-*.js', (route) => route.fulfill({ status: 404 }))
    await page.getByRole('link', { name: 'Events' }).press('Enter')
    await headline(page, 'This screen cannot be shown')
    await page.getByRole('alert').getByText('could not be loaded').waitFor()
    expect(await page.evaluate('performance.getEntriesByType("navigation")[0].type')).toBe('navigate')

    await page.goBack()
    await page.evaluate('upgrade("99.0.0")')
    await page.getByRole('alert').getByText('fleetd is now version 99.0.0, and this page is of 1.0.0').waitFor()
    await Promise.all([page.waitForEvent('load'), page.getByRole('button', { name: 'Reload' }).first().press('Enter')])
    await editorOf(page).getByText('Nice=7').waitFor()
  })
})
