/** `npm run fuzz -- NAME --minutes M`: random inputs at length for one of the readers of strangers' bytes, or for all. */
import { existsSync, readdirSync } from 'node:fs'
import { basename } from 'node:path'
import { parseArgs } from 'node:util'
import { ensurePackages, handOver, packages, Refusal, repository, runMain } from './prepare.mjs'

const targets = packages
  .map((folder) => `${folder}/test/fuzz`)
  .filter((folder) => existsSync(`${repository}/${folder}`))
  .flatMap((folder) => readdirSync(`${repository}/${folder}`).map((file) => `${folder}/${file}`))
  .filter((file) => file.endsWith('.test.ts'))
  .map((file) => ({ name: basename(file, '.test.ts'), file }))

await runMain(async () => {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { minutes: { type: 'string', default: '1' }, seed: { type: 'string' } },
  })
  const seed = values.seed ?? String(Math.floor(Math.random() * 2 ** 32))
  const chosen = targets.filter(({ name }) => positionals.length === 0 || positionals.includes(name))
  if (!(Number(values.minutes) > 0) || !/^\d+$/.test(seed) || chosen.length < positionals.length) {
    const names = targets.map(({ name }) => name).join(', ')
    throw new Refusal(`usage: npm run fuzz -- [NAME …] [--minutes M] [--seed N]; names: ${names}`)
  }
  await ensurePackages()
  process.env.FUZZ_MINUTES = values.minutes
  process.env.FUZZ_SEED = seed
  process.stdout.write(`seed ${seed}\n`)
  const files = chosen.map(({ file }) => file)
  return handOver('node_modules/vitest/vitest.mjs', [
    'run',
    '--config',
    'tools/config/vitest.workspace.config.ts',
    ...files,
  ])
})
