/** Each rule and each trap of docs/rules/raft.md is in the name of a test, or that page says why not. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import { expect, it } from 'vitest'

const page = 'docs/rules/raft.md'
const read = (path: string): string => readFileSync(join(projectRoot, path), 'utf8')
const numbersIn = (text: string): readonly string[] => text.match(/§\d+(\.\d+)?|trap \d+/g) ?? []

it('every rule of replication is named by a test, or excused, and not both', () => {
  const [text = '', excuses = ''] = read(page).split('Rules without a test')
  const sections = [...text.matchAll(/^#+ (\d+(?:\.\d+)?)/gm)].map(([, number = '']) => number)
  // Defaults, the table of traps and advice on testing follow.
  const rules = sections.filter((one) => Number(one) < 13 && !sections.includes(`${one}.1`)).map((one) => `§${one}`)
  const traps = [...text.matchAll(/name="trap-(\d+)"/g)].map(([, number]) => `trap ${number}`)
  const files = execFileSync('git', ['grep', '-lF', page, '--', '*.test.ts'], { cwd: projectRoot, encoding: 'utf8' })
  const titles = files
    .trim()
    .split('\n')
    .flatMap((path) => read(path).match(/(\bit|\bdescribe|\))\(\s*'.*'/g) ?? [])
  const [named, excused] = [titles.flatMap(numbersIn), numbersIn(excuses)]
  expect(Math.min(rules.length, traps.length)).toBeGreaterThan(30)
  expect([...rules, ...traps].filter((rule) => named.includes(rule) === excused.includes(rule))).toEqual([])
})
