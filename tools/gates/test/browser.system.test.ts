/** The pure libraries in a real browser: bundled for it without anything of Node's, and run in Debian's Chromium. */
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { bundleForBrowser } from '@cluster/testing/support/browser-bundle'
import { chromium } from 'playwright-core'
import { describe, expect, it } from 'vitest'
import { program } from './browser-program.ts'

const executablePath = (process.env['PATH'] ?? '')
  .split(delimiter)
  .map((folder) => join(folder, 'chromium'))
  .find((path) => existsSync(path))

describe('a program with all of them', () => {
  it.skipIf(executablePath === undefined)(
    'answers as in Node in Chromium (Debian package chromium)',
    async () => {
      const script = await bundleForBrowser("export { program } from './tools/gates/test/browser-program.ts'")
      // Root may not use the sandbox; the page holds our own code and reaches no network.
      const browser = await chromium.launch({ ...(executablePath && { executablePath }), args: ['--no-sandbox'] })
      try {
        const page = await browser.newPage()
        const problems: unknown[] = []
        page.on('pageerror', (error) => problems.push(error))
        await page.addScriptTag({ content: script })
        const answer: unknown = await page.evaluate('bundled.program()')
        expect(problems).toEqual([])
        expect(answer).toEqual(await program())
      } finally {
        await browser.close()
      }
    },
    120_000,
  )
})
