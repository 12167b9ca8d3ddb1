/** Programs read fields, never our own sentences (docs/decisions/037-facts-are-data.md). */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import glob from 'fast-glob'
import { expect, it } from 'vitest'

/** Every message that these packages see is ours. The adapters below them must read the texts of etcd, systemd and Node. */
const sources =
  '{libs/{fleet-ops,scheduler,internal/{cluster-view,fleet,rollout}},apps/{console,fleetctl}}/src/**/*.{ts,tsx}'

const sentence = String.raw`(\b(message|hint)|\bconflictReason\(\w+\))`
const search = new RegExp(
  [
    String.raw`${sentence}(\}\`)?\??\.(includes|startsWith|endsWith|indexOf|search|match|matchAll|split)\(`,
    String.raw`\.(test|exec)\([\w?.]*\.${sentence}\b`,
    String.raw`\.${sentence} [=!]== ['\`][^'\`]`,
  ].join('|'),
)

it('no program matches on our own sentences', () => {
  const files = glob.sync(sources, { cwd: projectRoot, ignore: ['**/*.test.*'] })
  const found = files.flatMap((path) =>
    readFileSync(join(projectRoot, path), 'utf8')
      .split('\n')
      .flatMap((line) => (search.test(line) ? `${path}: ${line.trim()}` : [])),
  )
  expect(files).toContain('apps/fleetctl/src/commands/reboot.ts')
  expect(found, 'read a kind or a field instead').toEqual([])
})

it.each([
  ["wait?.message?.includes('MaxUnavailable=')", true],
  ["conflictReason(error).split('\\n')", true],
  ['/slot/.test(reboot.waitsFor.message)', true],
  ["cause.message === 'rebalance'", true],
  ["answer.message === ''", false],
  ["wait.kind === 'budget'", false],
])('%s matches on a sentence: %s', (line, isMatch) => expect(search.test(line)).toBe(isMatch))
