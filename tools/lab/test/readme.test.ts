/** Every block of the repository's README, where its reader runs it: in a clone, after `npm start`. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { expect, it } from 'vitest'
import { repositoryFolder } from '../src/repository.ts'
import { createFreshClone } from './fresh-clone.ts'

const blocks = readMarkedBlocks('../README.md')
const tested = [
  'readme:start',
  'file:hello/hello@.service',
  'file:hello/server',
  'readme:apply',
  'file:place.mjs',
  'readme:output',
] as const
const block = (mark: (typeof tested)[number]): string => blocks.get(mark) ?? expect.unreachable()
const commandsOf = (text: string) => text.replaceAll(/ +#.*/g, '').trim().split('\n')

it('the README has no block that this file does not run', () => {
  const fences = readFileSync(join(repositoryFolder, 'README.md'), 'utf8').match(/^\s*(```|~~~)/gm)
  expect([...blocks.keys()]).toEqual(tested)
  expect(fences).toHaveLength(2 * tested.length)
  // The second command is the one that runs this test.
  expect(commandsOf(block('readme:start'))).toEqual(['npm start', 'npm test'])
})

it('after npm start, the unit of the README serves requests, and its program prints what the README says', async () => {
  const clone = await createFreshClone(['apps/fleetd', 'apps/fleetctl', 'tools/lab', 'libs/scheduler'])
  const [command = ''] = commandsOf(block('readme:start'))
  const cluster = await clone.start(command, 'Its logs:')
  const type = (commands: string) => clone.type(`${cluster.pasted}\n${commands}`)

  const save = (path: 'hello/hello@.service' | 'hello/server') => `cat > ${path} <<'END'\n${block(`file:${path}`)}END\n`
  const applied = await type(
    `mkdir hello\n${save('hello/hello@.service')}${save('hello/server')}${block('readme:apply')}`,
  )
  expect(applied, applied.stdout + applied.stderr).toMatchObject({ code: 0 })
  const { stdout } = await type("fleetctl list-units 'hello@*' --state ready --no-legend --fields ip,ports")
  const urls = [...stdout.matchAll(/^(\S+)\s+http:(\d+)$/gm)].map(([, ip, port]) => `http://${ip}:${port}`)
  expect(await Promise.all(urls.map(async (url) => (await fetch(url)).text()))).toEqual(['Hello\n', 'Hello\n'])

  writeFileSync(join(clone.folder, 'place.mjs'), block('file:place.mjs'))
  // As this user, who can read the repository that the built library is in.
  expect(await clone.type('node place.mjs', [])).toEqual({ code: 0, stdout: block('readme:output'), stderr: '' })
  await cluster.pressCtrlC()
}, 400_000)
