/** One file decides whether this machine leads: docs/decisions/036-one-leadership.md. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import glob from 'fast-glob'
import { expect, it } from 'vitest'

const decider = 'libs/internal/fleet/src/leader/leadership.ts'

/** The other files that read the engine's lease, each with its purpose. */
const readers = {
  'libs/internal/fleet/src/api/engine.ts': 'shows the leader',
  'libs/internal/fleet/src/api/reboots.ts': 'the leader reboots last',
  'libs/internal/fleet/src/api/scheduling.ts': 'shows the leader',
  'libs/internal/fleet/src/leader/leader-election.ts': 'takes the lease of a lost machine',
  'libs/internal/fleet/src/leader/reboots/reboot-coordinator.ts': 'the leader reboots last',
  'libs/internal/fleet/src/observed-cluster.ts': 'updates its revision',
}

const readsLease = /\.lease\b|\blease\??\.machine|\blease: \{|\b(read|held)Lease\(/
const holder = String.raw`(lease\??\.machine|\bleader)\b`
const self = String.raw`(\w+\.)*(machine|agent)\b(?!\.)`
const comparesHolder = new RegExp(String.raw`${holder} [!=]== ${self}|\b${self} [!=]== [\w?.()]*${holder}`)

const sources = glob
  .sync('{libs/internal/fleet,apps/fleetd}/src/**/*.ts', { cwd: projectRoot, ignore: ['**/*.test.ts'] })
  .sort()
const filesWith = (pattern: RegExp) =>
  sources.filter((file) => pattern.test(readFileSync(join(projectRoot, file), 'utf8')))

it('only the listed files read the lease', () => {
  expect(filesWith(readsLease)).toEqual([decider, ...Object.keys(readers)].sort())
})

it('one file compares the holder of the lease with this machine', () => {
  expect(filesWith(comparesHolder)).toEqual([decider])
})

it.each([
  'view?.lease?.machine !== here.machine',
  'machine === observed.view()?.lease?.machine',
  'leader === options.machine',
])('%s counts as such a comparison', (code) => expect(code).toMatch(comparesHolder))
