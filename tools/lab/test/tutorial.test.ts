/** docs/tutorial.md on the cluster of `npm start`, and the converted examples of docs/coming-from. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { expect, it, onTestFinished } from 'vitest'
import { runOrThrow } from '../src/command.ts'
import { clusterMark, listedMachines, openLocal } from '../src/local-cluster.ts'
import { killMarked, markedProcesses } from '../src/marked-processes.ts'
import { programs } from '../src/repository.ts'
import { until } from '../src/until.ts'

/** Everything that a test starts inherits this directory as its TMPDIR, and is killed by that mark. */
function createTestDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'tutorial-'))
  onTestFinished(async () => {
    await killMarked(['TMPDIR', directory])
    // Units do not inherit TMPDIR.
    for (const name of readdirSync(directory)) await killMarked(clusterMark(join(directory, name)))
    rmSync(directory, { recursive: true })
  })
  return directory
}

/** Saves the `file:` blocks of a page, and returns their paths. */
function saveFiles(page: string, directory: string): readonly string[] {
  const files = [...readMarkedBlocks(page)].filter(([mark]) => mark.startsWith('file:'))
  return files.map(([mark, text]) => {
    const path = join(directory, mark.slice('file:'.length))
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
    return path
  })
}

it('the tutorial deploys a program, updates it, survives a lost machine, and Ctrl-C leaves nothing', async ({
  signal,
}) => {
  const env = { PATH: process.env['PATH'] ?? '', TMPDIR: createTestDirectory() }
  const demo = spawn(process.execPath, [join(import.meta.dirname, '../dist/local-demo.js')], {
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  let printed = ''
  demo.stdout.setEncoding('utf8').on('data', (text) => {
    printed += text
  })
  await until(() => printed, { what: 'the end of the demonstration', is: (text) => text.includes('Its logs:'), signal })
  const [, pasted = '', examples = ''] = /In another terminal:\s+(\. \S+ && cd (\S+))/.exec(printed) ?? []
  const blocks = readMarkedBlocks('tutorial.md')
  const type = (step: string) =>
    runOrThrow('sh', ['-ec', `${pasted}\n${blocks.get(`tutorial:${step}`) ?? 'false'}`], { env, signal })
  const request = async () => (await type('request')).trim().split('\n').toSorted()
  const node1 = openLocal(dirname(examples)).machines[0] ?? expect.unreachable()
  // A request costs far less than a step of the tutorial, so the steps are repeated only after this wait.
  const untilListed = (count: number) =>
    until(() => listedMachines(node1), {
      what: `${count} machines`,
      everyMs: 250,
      is: ({ length }) => length === count,
      signal,
    })

  expect(await type('machines')).toContain('node3')
  saveFiles('tutorial.md', examples)
  await type('apply')
  expect(await request()).toEqual(['Hello from node1', 'Hello from node2', 'Hello from node3'])
  await type('update')
  expect(await request()).toEqual(['Welcome from node1', 'Welcome from node2', 'Welcome from node3'])
  await type('lose')
  await untilListed(2)
  await until(request, { what: 'three answers', is: (lines) => lines.length === 3, signal })
  await until(() => type('events'), { what: 'the event', is: (text) => text.includes('moved from node3'), signal })
  await type('return')
  await untilListed(3)
  await until(() => type('machines'), {
    what: 'the return of node3',
    is: (text) => /node3 +\w+ +up/.test(text.replaceAll('\t', ' ')),
    signal,
  })

  const link = /\S+\/console\/#code=\S+/.exec(printed)?.[0] ?? ''
  expect(await (await fetch(link)).text()).toContain('csp-nonce')
  demo.kill('SIGINT')
  expect(await once(demo, 'exit')).toEqual([0, null])
  expect(markedProcesses(['TMPDIR', env.TMPDIR])).toEqual([])
  expect(readdirSync(env.TMPDIR)).toEqual([])
}, 400_000)

it.each(['fleet', 'nomad', 'swarm', 'quadlet'])('the examples for users of %s pass lint', async (tool) => {
  const units = saveFiles(`coming-from/${tool}.md`, createTestDirectory()).filter((path) => path.includes('@.'))
  expect(units).not.toEqual([])
  for (const unit of units) {
    // The classic unit is started by its file. The others are applied with their directory.
    const path = unit.includes('/classic/') ? unit : `${dirname(unit)}/`
    const findings = await runOrThrow(process.execPath, [programs.fleetctl, 'lint', '--output=json', path])
    expect(JSON.parse(findings)).toEqual([])
  }
})
