import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'

/** The items of all assignments to a key in a shipped unit. */
const itemsOf = (unit: string, key: string): readonly string[] =>
  readFileSync(new URL(`../files/${unit}`, import.meta.url), 'utf8')
    .split('\n')
    .flatMap((line) => (line.startsWith(`${key}=`) ? line.slice(key.length + 1).split(/[ ,]/) : []))

it.each([
  ['is where fleetd writes', 'Where', '/run/fleet/secrets'],
  ['is never swapped', 'Type', 'ramfs'],
  ['admits only root', 'Options', 'mode=0700'],
  ['stays during a shutdown', 'DefaultDependencies', 'no'],
])('the mount for secrets %s', (_, key, item) => {
  expect(itemsOf('run-fleet-secrets.mount', key)).toContain(item)
})

it('the mount for secrets is there before fleetd starts', () => {
  for (const key of ['Wants', 'After']) expect(itemsOf('fleetd.service', key), key).toContain('run-fleet-secrets.mount')
})
