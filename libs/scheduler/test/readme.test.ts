import { readdirSync, readFileSync } from 'node:fs'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { expect, it } from 'vitest'

const examples = readdirSync(new URL('.', import.meta.url)).filter((name) => /^readme-.*example\.ts$/.test(name))

it.each(examples)('the README shows %s, and what it prints', (file) => expectReadmeExample(import.meta.url, file))

it('the README has no program that is not run', () => {
  expect(readFileSync(new URL('../README.md', import.meta.url), 'utf8').match(/^```ts$/gm)).toHaveLength(
    examples.length,
  )
})
