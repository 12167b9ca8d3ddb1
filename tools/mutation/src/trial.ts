/** Plants bugs in a copy of the workspace, one at a time, and runs the test of each. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { projectRoot, type WorkspaceCopy } from '@cluster/testing/support/workspace-copy'
import type { JsonTestResults } from 'vitest/reporters'
import { type PlantedBug, plant } from './planted-bug.ts'

/** `invalid`: the trial proves nothing, for example because the test fails without the bug too. */
export type Verdict =
  | { readonly kind: 'caught'; readonly by: string }
  | { readonly kind: 'survived' }
  | { readonly kind: 'invalid'; readonly reason: string }

type TestRun =
  | { readonly kind: 'passed' }
  | { readonly kind: 'failed'; readonly title: string; readonly message: string }
  | { readonly kind: 'invalid'; readonly reason: string }

/** A function that tries a bug in `copy`, and restores the copy afterwards. Calls must not overlap. */
export function createTrial(copy: WorkspaceCopy): (bug: PlantedBug) => Promise<Verdict> {
  const controls = new Map<string, TestRun>()
  return async (bug) => {
    const planted = await runWithBug(copy, bug)
    if (planted.kind === 'invalid') return planted
    if (planted.kind === 'passed') return { kind: 'survived' }
    const control = controls.get(bug.test.join()) ?? (await runTest(copy, bug))
    controls.set(bug.test.join(), control)
    if (control.kind === 'invalid') return control
    if (control.kind === 'passed') return { kind: 'caught', by: planted.title }
    return { kind: 'invalid', reason: `"${control.title}" fails without the bug too: ${control.message}` }
  }
}

async function runWithBug(copy: WorkspaceCopy, bug: PlantedBug): Promise<TestRun> {
  const { file, rebuild = [] } = bug
  const source = readFileSync(join(copy.root, file), 'utf8')
  copy.plant(file, plant(source, bug))
  try {
    for (const folder of rebuild) {
      const { code, stderr } = await runTool(copy, folder, ['tsup'])
      if (code !== 0) return { kind: 'invalid', reason: `${folder} does not build: ${stderr}` }
    }
    return await runTest(copy, bug)
  } finally {
    copy.plant(file, source)
    for (const folder of rebuild) {
      cpSync(join(projectRoot, folder, 'dist'), join(copy.root, folder, 'dist'), { recursive: true })
    }
  }
}

async function runTest(copy: WorkspaceCopy, { test: [file, title = ''], sample }: PlantedBug): Promise<TestRun> {
  const reportFile = join(copy.root, 'report.json')
  copy.remove('report.json')
  const { stderr } = await runTool(
    copy,
    file.split('/', 2).join('/'),
    [
      ...['vitest', 'run', join(copy.root, file), '--config=../../tools/config/vitest.config.ts', '--bail=1'],
      ...[
        '--reporter=json',
        `--outputFile=${reportFile}`,
        `--testNamePattern=(${title.replaceAll(/[^\w ]/g, '\\$&')})`,
      ],
    ],
    { CLUSTER_TEST_SAMPLE: sample },
  )
  if (!existsSync(reportFile)) return { kind: 'invalid', reason: `vitest wrote no report: ${stderr}` }
  const { testResults, numPassedTests, success }: JsonTestResults = JSON.parse(readFileSync(reportFile, 'utf8'))
  const failed = testResults.flatMap((result) => result.assertionResults).find(({ status }) => status === 'failed')
  if (failed !== undefined) return { kind: 'failed', title: failed.title, message: failed.failureMessages?.[0] ?? '' }
  if (success && numPassedTests > 0) return { kind: 'passed' }
  // A syntax error, or a failure in a hook, does not show that a test checks the promise.
  return { kind: 'invalid', reason: `no test of ${file} decided: ${testResults[0]?.message || 'check its title'}` }
}

async function runTool(
  { root }: WorkspaceCopy,
  folder: string,
  [tool = '', ...args]: readonly string[],
  variables: NodeJS.ProcessEnv = {},
) {
  const env = {
    ...process.env,
    ...variables,
    // Loading extra CA certificates triples Node's start time.
    NODE_EXTRA_CA_CERTS: '',
    PATH: `${root}/node_modules/.bin${delimiter}${process.env['PATH']}`,
    CLUSTER_TEST_MODULE_CACHE: join(root, '.nx/modules'),
  }
  const child = spawn(tool, args, { cwd: join(root, folder), env, stdio: ['ignore', 'ignore', 'pipe'] })
  const [stderr] = await Promise.all([text(child.stderr), once(child, 'exit')])
  return { code: child.exitCode, stderr: stderr.trim() }
}
