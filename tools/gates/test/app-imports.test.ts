/** An app contains no rule about placement (ARCHITECTURE.md). A further use of the scheduler is the first sign of one. */
import { readFileSync } from 'node:fs'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import glob from 'fast-glob'
import { expect, it } from 'vitest'

it('apps use the scheduler only to read settings and to ask for whole plans', () => {
  const imported = glob
    .sync('apps/*/src/**/!(*.test).{ts,tsx}', { cwd: projectRoot, absolute: true })
    .flatMap((file) => [...readFileSync(file, 'utf8').matchAll(/^import (?!type )([^']*) from '@cluster\/scheduler/gm)])
    .flatMap(([, names = '']) => names.replaceAll(/type \w+/g, '').match(/\w+/g) ?? [])
  expect([...new Set(imported)].sort(), 'a decision belongs in a library').toEqual([
    'architectureKey',
    'defaultBrakePolicy',
    'metadataWarnings',
    'targetStates',
  ])
})
