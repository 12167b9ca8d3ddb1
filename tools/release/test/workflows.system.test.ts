/** The GitHub Actions workflows, checked by the actionlint of the PATH, or else by that of conda-forge. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { filesIn } from '../src/artifacts.ts'
import { run, tryRun } from '../src/run-program.ts'
import { projectRoot } from './small-repository.ts'

const options = { cwd: projectRoot }
const has = async (program: string): Promise<boolean> => (await tryRun(program, ['--version'], options)) !== undefined

async function findActionlint(): Promise<string | undefined> {
  if (await has('actionlint')) return 'actionlint'
  if (!(await has('micromamba'))) return undefined
  const folder = mkdtempSync(join(tmpdir(), 'cluster-actionlint-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const prefix = join(folder, 'env')
  await run('micromamba', ['create', '--yes', '--prefix', prefix, '--channel', 'conda-forge', 'actionlint'], options)
  return join(prefix, 'bin/actionlint')
}

it('actionlint finds nothing in the workflows', async ({ skip }) => {
  const actionlint = (await findActionlint()) ?? skip('neither actionlint nor micromamba is in the PATH')
  const workflows = filesIn(join(projectRoot, '.github/workflows'))
  expect(workflows).toHaveLength(2)
  expect(await run(actionlint, workflows, options)).toBe('')
})
