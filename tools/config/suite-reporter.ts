/** The vitest reporter under `npm test`: the failures of a suite, then one line with its counts. */
import { stripVTControlCharacters } from 'node:util'
import type { Reporter, SerializedError, TestModule } from 'vitest/node'

const suiteReporter: Reporter = {
  // Console output is kept in nx's log of the task, which `npm test` prints if the suite fails.
  onUserConsoleLog: ({ content }) => void process.stdout.write(`${content.trimEnd()}\n`),
  onTestRunEnd(modules, unhandledErrors) {
    const tests = modules.flatMap((module) => [...module.children.allTests()])
    const inState = (state: string) => tests.filter((test) => test.result().state === state)
    const failures = [
      ...inState('failed').map((test) => describe(`${pathOf(test.module)}: ${test.fullName}`, test.result().errors)),
      // A file that cannot be imported, or whose hook throws, has no failed test and must not pass for that reason.
      ...modules.flatMap((module) =>
        [module, ...module.children.allSuites()]
          .filter((suite) => suite.errors().length > 0)
          .map((suite) => describe(pathOf(module), suite.errors())),
      ),
      ...unhandledErrors.map((error) => describe('an error outside any test', [error])),
      ...(tests.length > 0 && tests.length === inState('skipped').length ? [describe('every test was skipped')] : []),
    ]
    // nx must not cache a suite that has checked nothing.
    if (failures.length > 0) process.exitCode = 1
    const wanted = inState('skipped').filter(
      ({ project, fullName }) => project.globalConfig.testNamePattern?.test(fullName.replaceAll(' > ', ' ')) ?? true,
    )
    const skipped = wanted.map((test) => {
      const result = test.result()
      return `not run: ${test.fullName}${result.state === 'skipped' && result.note ? `: ${result.note}` : ''}`
    })
    const suite = `${process.env['NX_TASK_TARGET_PROJECT']}:${process.env['NX_TASK_TARGET_TARGET']}`
    const counts = `${suite}: ${inState('passed').length} passed, ${failures.length} failed`
    process.stdout.write(`${[...failures, ...skipped, `${counts} (${Math.round(process.uptime())} s)`].join('\n')}\n`)
  },
}

const pathOf = ({ moduleId }: TestModule): string => moduleId.replace(/^.*\/(?=(libs|apps|tools)\/)/, '')

function describe(title: string, errors: readonly SerializedError[] = []): string {
  const details = errors.flatMap(({ name, message, diff, stacks = [] }) => [
    ...`${name}: ${message}`.split('\n').slice(0, 40),
    ...(typeof diff === 'string' ? diff.split('\n').slice(0, 60) : []),
    ...stacks.slice(0, 3).map(({ file, line }) => `at ${file}:${line}`),
  ])
  const indented = details.map((line) => `    ${stripVTControlCharacters(line).slice(0, 600)}`)
  return [`FAIL ${title}`, ...indented].join('\n')
}

/** vitest's own report when a person runs it, the short one when nx does. */
export const reporters = process.env['NX_TASK_HASH'] ? [suiteReporter] : ['default']
