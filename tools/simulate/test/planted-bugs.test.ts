import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { bundleSimulation, plant } from '../src/bundle.ts'
import { plantedBugs } from '../src/planted-bugs.ts'
import { runSeeds } from '../src/run-seeds.ts'

const root = fileURLToPath(new URL('../../../', import.meta.url))
const until = (count: number) => ({
  first: 1,
  count,
  isTimeUp: () => false,
  onProgress: () => undefined,
})

it.each(plantedBugs)('$name fits the code as it is', (bug) => {
  const source = readFileSync(`${root}${bug.file}`, 'utf8')
  expect(plant(source, bug)).not.toBe(source)
})

it('a bug is found, at the lowest seed that shows it, with its story', async () => {
  const bug = plantedBugs.find(({ name }) => name === 'short-log-wins')
  const { broken } = await runSeeds(await bundleSimulation(root, bug), until(200))
  expect(broken?.outcome.broken).toMatch(/^(a leader has all|all apply the same|one leader a term|Invariant)/)
  const story = broken?.outcome.transcript.join('\n')
  expect(story).toContain('leads in term')
  expect(story).toContain(' → ')
})

it('a stale read is found, although the store catches what its callers throw', async () => {
  const bug = plantedBugs.find(({ name }) => name === 'local-quorum-read')
  const { broken } = await runSeeds(await bundleSimulation(root, bug), until(200))
  expect(broken?.outcome.broken).toMatch(/^operations see what ended before them/)
})

it('without one, nothing is found, and no more seeds run than asked for', async () => {
  const { lived, broken } = await runSeeds(await bundleSimulation(root, undefined), until(21))
  expect([lived, broken]).toEqual([21, undefined])
})
