/** The GitHub Actions workflows, checked by actionlint. */
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { filesIn } from '../src/artifacts.ts'
import { run } from '../src/run-program.ts'
import { projectRoot } from './small-repository.ts'

it('actionlint finds nothing in the workflows', async () => {
  const workflows = filesIn(join(projectRoot, '.github/workflows'))
  expect(workflows).toHaveLength(4)
  expect(await run('actionlint', workflows, { cwd: projectRoot })).toBe('')
})
