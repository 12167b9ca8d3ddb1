/** What the page shows while its data is not live. */
import type { Page } from 'playwright-core'
import { describe, expect, it } from 'vitest'
import { chromiumPath, control, headline, press, setUpChromium, visit } from './playground-harness.ts'

const { openPlayground } = setUpChromium()

const connectionIs = (page: Page, kind: string) => page.locator(`[data-connection="${kind}"]`).waitFor()

describe.skipIf(chromiumPath === undefined)('in Chromium (Debian package chromium)', () => {
  it('while the store is away, the picture stays with its age, and an open preview cannot be confirmed', async () => {
    const page = await openPlayground({ scene: 'shop' })
    await control(page, { kind: 'speed', speed: 5 })
    await visit(page, '/units/redis.service')
    await press(page, 'Stop')
    const confirmButton = page.getByRole('dialog').getByRole('button', { name: 'Stop redis' })
    await confirmButton.waitFor()
    await control(page, { kind: 'stop-store' })
    await connectionIs(page, 'store-away')
    expect(await confirmButton.isDisabled()).toBe(true)
    await page.keyboard.press('Escape')
    await page.getByText(/The store is unavailable\. The data is \d+ (s|min) old/).waitFor()
    await headline(page, /^redis runs on/)
    const stop = page.getByRole('button', { name: 'Stop', exact: true })
    expect(await stop.isDisabled()).toBe(true)

    await control(page, { kind: 'start-store' })
    await connectionIs(page, 'live')
    expect([await stop.isDisabled(), await page.getByText('The data is').count()]).toEqual([false, 0])
  })

  it('a hidden tab is not live, and catches up when it is shown again', async () => {
    const page = await openPlayground({ scene: 'shop' })
    // A page of headless Chromium is always visible.
    const setHidden = (value: boolean) =>
      page.evaluate((value) => {
        Object.defineProperty(document, 'hidden', { value, configurable: true })
        document.dispatchEvent(new Event('visibilitychange'))
      }, value)
    await visit(page, '/units/redis.service')
    await setHidden(true)
    await connectionIs(page, 'paused')
    await control(page, { kind: 'request', method: 'DELETE', path: '/fleet/v1/units/redis.service' })
    await control(page, { kind: 'wait', ms: 5000 })
    await headline(page, /^redis runs on/)
    await setHidden(false)
    await connectionIs(page, 'live')
    await headline(page, 'redis is not in this cluster')
  })
})
