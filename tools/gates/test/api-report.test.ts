/** The committed API reports match the built types. It needs `npm run build` before; `npm run api` rewrites them. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import { afterAll, expect, it } from 'vitest'
import { createApiReporter } from './api-report.ts'
import { publishedLibraries } from './libraries.ts'

const temporaryFolder = mkdtempSync(join(tmpdir(), 'cluster-api-'))
afterAll(() => rmSync(temporaryFolder, { recursive: true, force: true }))
const renderReport = createApiReporter(temporaryFolder)

it.each(publishedLibraries)('the API report of $name is up to date', (library) => {
  const [file, report] = [join(projectRoot, library.folder, 'api-report.md'), renderReport(library)]
  expect(report).toContain('\nexport ')
  if (process.env['CLUSTER_WRITE_API']) writeFileSync(file, report)
  const committed = existsSync(file) ? readFileSync(file, 'utf8') : ''
  expect(report, 'run `npm run api`, and review the difference').toBe(committed)
})
