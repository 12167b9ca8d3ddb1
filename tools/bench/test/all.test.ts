/** `npm run bench -- all`, and the commands of docs/benchmarks.md that it runs. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import { expect, it, onTestFinished } from 'vitest'

const { commandsOfPage, saveReports } = await import(join(projectRoot, 'tools/bootstrap/bench-all.mjs'))

it('every command of the page names a benchmark, its parts and options that exist', () => {
  const commands: readonly string[] = commandsOfPage(readFileSync(join(projectRoot, 'docs/benchmarks.md'), 'utf8'))
  const help = execFileSync(process.execPath, [join(projectRoot, 'tools/bench/dist/bench.js'), '--help'], {
    encoding: 'utf8',
  })
  const helpOf = (name: string): string => new RegExp(`^${name} .*(\n .*)*`, 'm').exec(help)?.[0] ?? ''
  const unknown = commands.flatMap((command) => {
    const [name = 'none', ...args] = command.split('npm run bench -- ')[1]?.split(' ') ?? []
    const words = helpOf(name).split(/[\s,;]+/)
    return [name, ...args].filter((word) => !/^\d+$/.test(word) && !words.includes(word)).map((word) => [command, word])
  })
  expect(commands).toContain('npm run bench -- peers')
  expect(unknown).toEqual([])
})

it('saves each report, goes on after a failure, and then repeats only what has failed', () => {
  const folder = mkdtempSync(join(tmpdir(), 'bench-all-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const commands = ['echo half; exit $CODE', 'echo $CODE']
  const run = (CODE: string) => saveReports(commands, { folder, env: { CODE }, say: () => undefined })
  const reports = () =>
    Object.fromEntries(readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')]))
  const [first, second] = ['`echo half; exit $CODE`\n\nhalf\n', '`echo $CODE`\n\n1\n']

  expect(run('1')).toEqual([commands[0]])
  expect(reports()).toEqual({ 'echo-half-exit-CODE.failed.md': first, 'echo-CODE.md': second })
  expect(run('0')).toEqual([])
  expect(reports()).toEqual({ 'echo-half-exit-CODE.md': first, 'echo-CODE.md': second })
})
