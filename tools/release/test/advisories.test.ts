import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { findNodeAdvisories, selectShippedAdvisories } from '../src/advisories.ts'
import { readShippedPackages } from '../src/sbom.ts'
import { projectRoot } from './small-repository.ts'

it('an advisory counts for a component of the package, and not for a tool of development', () => {
  const entry = (name: string) => ({ nodes: [`node_modules/${name}`], via: ['other', { title: 'bad', url: 'u' }] })
  const report = { vulnerabilities: { yaml: entry('yaml'), nx: entry('nx') } }
  expect(selectShippedAdvisories(report, new Set(readShippedPackages(projectRoot).needs.keys()))).toEqual([
    'yaml: bad (u)',
  ])
})

it.each([
  ['26.2.0', []],
  ['26.1.0', []],
  ['26.0.0', ['node 26.0.0: v26.1.0 is a security release']],
  ['26.9.0', ["node 26.9.0: Node's index has no such release"]],
])('Node %s has the advisories %j', (version, expected) => {
  const releases = Object.entries({ 'v27.0.1': true, 'v26.2.0': false, 'v26.1.0': true, 'v26.0.0': false })
  expect(
    findNodeAdvisories(
      version,
      releases.map(([version, security]) => ({ version, security })),
    ),
  ).toEqual(expected)
})

it('the nightly workflow runs the check', () =>
  expect(readFileSync(`${projectRoot}/.github/workflows/nightly.yml`, 'utf8')).toContain('release.mjs advisories'))
