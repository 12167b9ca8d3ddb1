/** Takes the pictures of docs/console.md from the playground: `node tools/bootstrap/screenshots.mjs [FOLDER]`. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { requireNeed } from './needs.mjs'
import { servePlayground } from './playground.mjs'
import { findProgram, repository, runMain } from './prepare.mjs'

/** Each is taken when its screen shows `text`, after the cluster has run for `runMs`. */
const pictures = [
  { name: 'overview', theme: 'light', scene: 'update', to: '/', text: 'Worst loss' },
  { name: 'why', theme: 'dark', scene: 'shop', to: '/units/search@4.service', text: 'Uncordon' },
  { name: 'log', theme: 'light', scene: 'shop', to: '/applications/shop?tab=log', text: 'slow request', runMs: 3000 },
  { name: 'usage', theme: 'dark', scene: 'shop', to: '/usage', text: 'Services', runMs: 55_000 },
  { name: 'what-if', theme: 'light', scene: 'shop', to: '/what-if?q=lose fra-b1', text: 'Try ' },
]
const [width, height] = [1440, 860]

await runMain(async () => {
  const folder = process.argv[2] ?? `${repository}/docs/console`
  await requireNeed('chromium')
  const executablePath = findProgram('chromium')
  const { server, url } = await servePlayground()
  const { chromium } = await import('playwright-core')
  // Root may not use the sandbox; the page holds our own code and reaches no network.
  const browser = await chromium.launch({ executablePath, args: ['--no-sandbox'] })
  try {
    mkdirSync(folder, { recursive: true })
    for (const picture of pictures) await take(browser, url, folder, picture)
  } finally {
    await browser.close()
    await server.close()
  }
})

async function take(browser, url, folder, { name, theme, scene, to, text, runMs = 0 }) {
  const page = await browser.newPage({ viewport: { width, height }, deviceScaleFactor: 1.5, reducedMotion: 'reduce' })
  await page.emulateMedia({ colorScheme: theme })
  await page.goto(`${url}#${new URLSearchParams({ scene, to })}`)
  await page.waitForTimeout(runMs)
  await page.evaluate("playground.control({ kind: 'speed', speed: 0 })")
  // fleetd reads the ages of units from its event log after the watch has opened, which takes a moment of its time.
  await page.locator('[data-connection="live"]').waitFor()
  await page.evaluate("playground.control({ kind: 'wait', ms: 500 })")
  // The pictures show the console, which has no toolbar.
  await page.addStyleTag({ content: '.toolbar { display: none }' })
  await page.getByRole('main').getByText(text).first().waitFor()
  await page.waitForFunction("!document.querySelector('.skeleton') && document.fonts.status === 'loaded'")
  // Playwright has no WebP, which is a third of the size of PNG.
  const devTools = await page.context().newCDPSession(page)
  const clip = { x: 0, y: 0, width, height, scale: 1.5 }
  const { data } = await devTools.send('Page.captureScreenshot', { format: 'webp', quality: 80, clip })
  const file = `${folder}/${name}.webp`
  writeFileSync(file, Buffer.from(data, 'base64'))
  process.stdout.write(`${file}\n`)
  await page.close()
}
