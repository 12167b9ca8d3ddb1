import type { Page } from 'playwright-core'
import { describe, expect, it } from 'vitest'
import { buildApp, chromiumPath, control, serveFiles, setUpChromium, visit } from './playground-harness.ts'

const { openPage, openPlayground } = setUpChromium()

const shows = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor()

async function choose(page: Page, menu: string, entry: string): Promise<void> {
  await page.getByRole('button', { name: menu, exact: true }).press('Enter')
  await page.getByRole('menuitem', { name: entry }).first().waitFor()
  await page.keyboard.type(entry)
  await page.locator('[role="menuitem"][data-focused]', { hasText: entry }).waitFor()
  await page.keyboard.press('Enter')
}

describe.skipIf(chromiumPath === undefined)('in Chromium (Debian package chromium)', () => {
  it('a machine is powered off and on by keys, and a shared link shows the same', async () => {
    const page = await openPlayground({ scene: 'shop' }, { permissions: ['clipboard-read', 'clipboard-write'] })
    await page.getByRole('radio', { name: '5×' }).press('Space')
    await choose(page, 'Power', 'fra-a1')
    await shows(page, '8 of 9 machines are up')
    await page.getByRole('button', { name: 'Share' }).press('Enter')
    await shows(page, 'The link is copied')
    const link = await page.evaluate<string>('navigator.clipboard.readText()')
    await page.getByRole('button', { name: 'Power on' }).press('Enter')
    await shows(page, 'All 9 machines are up')

    const other = await openPage(link)
    await shows(other, 'fra-a1 is off')
    await shows(other, '8 of 9 machines are up')
  })

  it('starts unit files that are picked or dropped, and says what is wrong with others', async () => {
    const page = await openPlayground({ scene: 'empty' })
    const choosing = page.waitForEvent('filechooser')
    await page.getByRole('button', { name: 'Your unit files' }).press('Enter')
    const buffer = Buffer.from('[Container]\nImage=docker.io/library/nginx:1.27\n')
    await (await choosing).setFiles({ name: 'nginx.container', mimeType: 'text/plain', buffer })
    await page.getByRole('main').getByText('nginx').first().waitFor()

    const drop = (name: string, text: string) =>
      page.evaluate(
        ([name = '', text = '']) => {
          const dataTransfer = new DataTransfer()
          dataTransfer.items.add(new File([text], name))
          document.body.dispatchEvent(new DragEvent('drop', { dataTransfer, bubbles: true, cancelable: true }))
        },
        [name, text],
      )
    await drop('broken.service', '[Service]\nType=simple\n')
    await shows(page, /broken\.service:\d+: /)
    await drop('hello.service', '[Service]\nExecStart=/usr/bin/hello\n')
    await page.getByRole('main').getByText('hello').first().waitFor()
  })

  it('shows a log while paused', async () => {
    const page = await openPlayground({ scene: 'shop' })
    await control(page, { kind: 'speed', speed: 0 })
    await visit(page, '/units/mailer.service?tab=log')
    await shows(page, 'Main process exited')
  })

  it('changes the scene, keeps it over a reload, and says that a link is damaged', async () => {
    const { url } = await serveFiles(await buildApp('playground'))
    const page = await openPage(`${url}#scene=update&script=AAAA`)
    await shows(page, 'This link is incomplete or damaged')
    await page.getByRole('button', { name: 'Scene: Shop' }).click()
    await page.getByRole('menuitem', { name: 'Empty' }).click()
    await shows(page, 'Scene: Empty')
    await page.reload()
    await shows(page, 'core-01')
    expect(new URL(page.url()).hash).toBe('#/')
  })
})
