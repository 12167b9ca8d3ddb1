import type { Page } from 'playwright-core'
import { describe, expect, it } from 'vitest'
import type { Script } from '../src/playground/model/controls.ts'
import {
  axeFindings,
  chromiumPath,
  control,
  listRoutes,
  setUpChromium,
  shopRoutes,
  visit,
} from './playground-harness.ts'

const { openPlayground } = setUpChromium()

const unitTabs = ['', '?tab=events', '?tab=revisions'].map((tab) => `/units/web@1.service${tab}`)
const details = [...unitTabs, '/units/mailer.service', '/units/vector.service', '/editor?unit=redis.service']
const missing = ['/units/none.service', '/machines/none', '/applications/none']

const scenes: readonly (readonly [title: string, script: Script, routes: readonly string[]])[] = [
  ['the shop', { scene: 'shop' }, [...details, ...missing]],
  ['the shop, for a viewer', { scene: 'shop', user: 'support' }, shopRoutes],
  ['a lost zone', { scene: 'lost-zone' }, [...shopRoutes, '/machines/fra-c1']],
  ['reboots', { scene: 'reboots' }, ['/', '/reboots', '/machines', '/machines/fra-c3']],
  ['an empty cluster', { scene: 'empty' }, listRoutes],
  [
    'a large cluster',
    { scene: 'large' },
    [...listRoutes, '/units/acme-transcode@3.service', '/what-if?q=lose zone=fra'],
  ],
]

async function findingsOn(page: Page, routes: readonly string[]): Promise<readonly string[]> {
  const findings: string[] = []
  for (const route of routes) {
    await visit(page, route)
    findings.push(...(await axeFindings(page)))
    if (await page.evaluate('document.documentElement.scrollWidth > innerWidth')) findings.push(`${route} is too wide`)
  }
  return findings
}

// Each test runs axe on many screens, which takes minutes on a busy computer.
describe.skipIf(chromiumPath === undefined)('in Chromium (Debian package chromium)', { timeout: 900_000 }, () => {
  it('axe finds nothing on any screen in either theme, and each is marked as the playground', async () => {
    const page = await openPlayground({ scene: 'update' })
    const findings: string[] = []
    for (const route of shopRoutes) {
      await visit(page, route)
      expect(await page.locator('.toolbar-mark').innerText()).toBe('Playground')
      findings.push(...(await axeFindings(page)))
    }
    expect(findings).toEqual([])
  })

  it.each(scenes)('axe finds nothing in %s', async (_title, script, routes) => {
    expect(await findingsOn(await openPlayground(script), routes)).toEqual([])
  })

  it('at 390 px no screen scrolls sideways, and axe finds nothing', async () => {
    const page = await openPlayground({ scene: 'update' }, { viewport: { width: 390, height: 844 } })
    expect(await findingsOn(page, shopRoutes)).toEqual([])
    const rebooting = await openPlayground({ scene: 'reboots' }, { viewport: { width: 390, height: 844 } })
    expect(await findingsOn(rebooting, ['/reboots'])).toEqual([])
  })

  it('axe finds nothing while the store is away', async () => {
    const page = await openPlayground({ scene: 'shop' })
    await control(page, { kind: 'stop-store' })
    await page.locator('[data-connection="store-away"]').waitFor()
    expect(await findingsOn(page, ['/', '/units', '/machines/fra-b1', '/store'])).toEqual([])
  })

  it('axe finds nothing in dialogs and menus, which open and close by keys', async () => {
    const page = await openPlayground({ scene: 'shop' })
    const findings: string[] = []
    const press = (name: string) => () => page.getByRole('button', { name }).first().press('Enter')
    await visit(page, '/machines/fra-b1')
    const keys = ['Control+k', '?'].map((key) => () => page.keyboard.press(key))
    for (const open of [...keys, press('Drain'), press('Reboot'), press('Scene'), press('Power'), press('Roll out')]) {
      const overlay = page.locator('[role="dialog"], [role="alertdialog"]').first()
      await open()
      await overlay.waitFor()
      await overlay.locator('.skeleton').waitFor({ state: 'detached' })
      findings.push(...(await axeFindings(page)))
      await page.keyboard.press('Escape')
      await overlay.waitFor({ state: 'detached' })
    }
    expect(findings).toEqual([])
  })

  it('at 500 changes a second, a screen reader is told only of the first sentence', async () => {
    const page = await openPlayground({ scene: 'large', controls: [{ kind: 'churn', perSecond: 500 }] })
    for (const route of ['/', '/units', '/machines', '/events']) {
      await visit(page, route)
      const live = '[aria-live]:not([aria-live="off"]), [role="alert"], [role="status"], [role="log"], output'
      const regions = await page.locator(live).filter({ hasText: /\S/ }).allInnerTexts()
      expect(regions, route).toEqual([expect.stringContaining(await page.locator('h1').innerText())])
    }
  })

  it('ages do not depend on the clock of the page', async () => {
    const page = await openPlayground({ scene: 'lost-zone' })
    // The worker, and so the cluster, keeps the right time.
    await page.clock.setSystemTime(Date.now() + 400 * 86_400_000)
    let text = ''
    for (const route of ['/', '/machines', '/machines/fra-c1', '/units', '/units/mailer.service', '/applications']) {
      await visit(page, route)
      text += await page.getByRole('main').innerText()
    }
    expect(text).toMatch(/\b\d+ (s|min)\b/)
    expect(text).not.toMatch(/\b\d+ d\b/)
  })
})
