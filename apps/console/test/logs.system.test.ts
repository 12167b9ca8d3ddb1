import { readFileSync } from 'node:fs'
import type { Page } from 'playwright-core'
import { describe, expect, it } from 'vitest'
import {
  axeFindings,
  chromiumPath,
  control,
  headline,
  press,
  setUpChromium,
  tabTo,
  visit,
} from './playground-harness.ts'

const { openPlayground } = setUpChromium()

const linesOf = (page: Page) => page.getByRole('region', { name: 'Log lines' })
const distinct = async (page: Page, selector: string) => new Set(await page.locator(selector).allInnerTexts())
const distanceFromEnd = (page: Page): Promise<number> =>
  linesOf(page).evaluate(({ scrollHeight, scrollTop, clientHeight }) => scrollHeight - scrollTop - clientHeight)

describe.skipIf(chromiumPath === undefined)('in Chromium (Debian package chromium)', () => {
  it('merges the log of an application, and searches, filters and downloads it by keyboard', async () => {
    const page = await openPlayground({ scene: 'shop', controls: [{ kind: 'wait', ms: 30_000 }] })
    await visit(page, '/applications/shop')
    await page.keyboard.press('l')
    await expect.poll(async () => (await distinct(page, '.log-unit')).size).toBe(9)
    await linesOf(page).locator('code [data-colour="green"]', { hasText: '200' }).first().waitFor()
    await page.keyboard.press('/')
    await page.keyboard.type('slow')
    await expect.poll(() => distinct(page, '.log-row mark')).toEqual(new Set(['slow']))
    expect(await page.locator('.log-row:not(:has(mark))').count()).toBe(0)

    const downloading = page.waitForEvent('download')
    await press(page, 'Download')
    const download = await downloading
    expect(download.suggestedFilename()).toBe('shop.log')
    expect(readFileSync(await download.path(), 'utf8')).toMatch(
      /^(?:(?:web|api)@\d\.service \| .* slow request: .*\n)+$/,
    )

    await page.getByRole('combobox', { name: 'Priority' }).selectOption('err')
    await page.getByText('No line matches the filters.').waitFor()
    await page.getByText('fleetctl logs -f --priority err --grep slow shop/').waitFor()
  })

  it('follows at the end, holds still while the reader is above it, and pages back', async () => {
    const page = await openPlayground({ scene: 'shop', controls: Array(2).fill({ kind: 'wait', ms: 60_000 }) })
    await visit(page, '/logs?name=shop/')
    await page.getByText(/^the last 1,0[2-9]\d lines/).waitFor()
    await expect.poll(() => distanceFromEnd(page)).toBeLessThan(2)
    await tabTo(linesOf(page))
    await page.keyboard.press('Home')
    await page.locator('.log-row[data-index="0"]').waitFor()
    const first = await page.locator('.log-row').first().innerText()
    await page.getByRole('button', { name: /^[2-9]\d new lines/ }).waitFor()
    expect(await page.locator('.log-row').first().innerText()).toBe(first)

    await press(page, 'Show earlier lines')
    await page.getByText('Not following').waitFor()
    await expect.poll(() => page.locator('.log-row').allInnerTexts()).toContain(first)
    await press(page, 'Go to the latest')
    await page.locator('.log-state', { hasText: 'Live' }).waitFor()
  })

  it('goes to the first line with Home and follows again with End, at once, while lines arrive', async () => {
    const page = await openPlayground({ scene: 'shop', controls: Array(2).fill({ kind: 'wait', ms: 60_000 }) })
    await visit(page, '/logs?name=shop/')
    await tabTo(linesOf(page))
    for (let round = 0; round < 5; round++) {
      await expect.poll(() => distanceFromEnd(page)).toBeLessThan(2)
      await page.keyboard.press('Home')
      expect(await linesOf(page).evaluate(({ scrollTop }) => scrollTop)).toBe(0)
      await page.getByRole('button', { name: /new line/ }).waitFor()
      await page.keyboard.press('End')
      expect(await page.locator('.log-follow').count()).toBe(0)
    }
  })

  it('wraps a long line, or scrolls it', async () => {
    const crash = { kind: 'crash', unit: 'redis.service', message: 'long '.repeat(100) } as const
    const page = await openPlayground({ scene: 'shop' })
    await control(page, crash)
    await visit(page, '/units/redis.service?tab=log&priority=err')
    const isWide = () => linesOf(page).evaluate(({ scrollWidth, clientWidth }) => scrollWidth > clientWidth)
    expect(await isWide()).toBe(false)
    await press(page, 'Wrap')
    await expect.poll(isWide).toBe(true)
  })

  it('leads from the overview to the error of a failed revision, and to all its output', async () => {
    const page = await openPlayground({ scene: 'shop' })
    await control(page, { kind: 'roll-out', isBad: true })
    await control(page, { kind: 'wait', ms: 45_000 })
    await page.getByRole('link', { name: 'Review shop' }).click()
    await page.locator('pre', { hasText: 'cannot connect to api.invalid' }).waitFor()
    const findings = [...(await axeFindings(page))]
    await page.getByRole('link', { name: 'Show all output' }).click()
    await linesOf(page).getByText('web 2.1 is starting').waitFor({ state: 'attached' })
    expect([...findings, ...(await axeFindings(page))]).toEqual([])

    // The spare instance is gone after the rollback.
    await visit(page, '/units/web@6.service?tab=log')
    await headline(page, 'web@6 is not in this cluster')
    await linesOf(page).getByText('cannot connect to api.invalid').first().waitFor()
  })

  it('draws the usage of an application beside what it has reserved', async () => {
    const page = await openPlayground({ scene: 'shop' })
    await visit(page, '/applications/shop?tab=usage')
    await page.getByRole('region', { name: 'Memory' }).getByText('6.5G reserved').waitFor()
    await page.getByRole('row', { name: /^api@1 fra-\w+ \d+% 100% [\d.]+M 1G 0$/ }).waitFor()
    const line = page.getByRole('region', { name: 'CPU' }).locator('.usage-line')
    await expect.poll(() => line.getAttribute('d')).toContain('L')
  })
})
