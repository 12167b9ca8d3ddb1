import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { expectReadmeExample } from '../support/readme-example.ts'

it.each(['', '-rollback', '-kv'])('readme%s-example.ts prints what the README says', (name) =>
  expectReadmeExample(import.meta.url, `readme${name}-example.ts`),
)

it("the README shows the model's test of the contract", () => {
  const read = (path: string): string => readFileSync(new URL(path, import.meta.url), 'utf8')
  expect(read('../README.md')).toContain(read('kv-contract.test.ts'))
})
