/** Every test file runs in a tier, and its tier follows from what it needs (CONTRIBUTING.md). */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import { describe, expect, it } from 'vitest'

type Suite = { name: string; needs: string[]; files?: string[]; title?: string; isExclusive?: boolean }

const load = (path: string) => import(join(projectRoot, 'tools', path))
const table: { systemSuites: Suite[]; packagedCluster: Suite; filesOf: (suite: Partial<Suite>) => string[] } =
  await load('config/system-suites.mjs')
const { systemSuites, packagedCluster, filesOf } = table
const { estimateSeconds, measuredSeconds, packShards, shardSecondsMax } = await load('bootstrap/shards.mjs')
const { projectsOf } = await load('config/vitest.config.ts')
const { packages } = await load('bootstrap/prepare.mjs')

const testFiles = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], {
  cwd: projectRoot,
  encoding: 'utf8',
})
  .split('\0')
  .filter((path) => /\.(test|spec)\.[cm]?[jt]sx?$/.test(path) && existsSync(join(projectRoot, path)))
  // pack.system.test.ts runs this example as its users would, on the packed libraries.
  .filter((path) => !path.startsWith('examples/test-cluster/'))

/** The files that vitest gets in `npm test`. */
const packageTests: readonly string[] = projectsOf(packages).flatMap(
  ({ test }: { test: { include: string[] } }) => test.include,
)

/** The ways in which a test reaches a real peer, a browser, a registry or the lab. */
const systemNeed = new RegExp(
  [
    /from '(@cluster\/testing\/support\/etcd3?|@cluster\/lab\/overlay|playwright-core)'/,
    /\b(etcdCommand|compareWithEtcd|compareEtcdctlOutput|startControlPlane|startOtherProgram|openLoopbackRegistry)\b/,
    /\b(chromiumPath|hasChromium|hasEtcd|realRestic)\b|pathOf\('etcd-e2e'\)|\(\[?'(etcd|actionlint)'\]?, /,
  ]
    .map(({ source }) => source)
    .join('|'),
)
const hasSystemNeed = (path: string): boolean =>
  join(projectRoot, path) !== import.meta.filename && systemNeed.test(readFileSync(join(projectRoot, path), 'utf8'))

it('every test file runs in full, in npm test or in a suite of tools/config/system-suites.mjs', () => {
  const whole = [packagedCluster, ...systemSuites].filter(({ title }) => title === undefined)
  const running = new Set([...packageTests, ...whole.flatMap(filesOf)])
  expect(testFiles).toContain('tools/gates/test/tiers.test.ts')
  expect(testFiles.filter((path) => !running.has(path))).toEqual([])
})

it('a test is a system test only if it needs a real peer, a browser, a registry or the lab', () => {
  expect(testFiles.filter((path) => path.endsWith('.system.test.ts') && !hasSystemNeed(path))).toEqual([])
})

it('no test of a package needs one of these in npm test', () => {
  expect(packageTests.filter(hasSystemNeed)).toEqual([])
})

it('no test file is named after its duration', () => {
  expect(testFiles.filter((path) => /\.(long|slow)\./.test(path))).toEqual([])
})

describe('the system suites', () => {
  it('name no file that is gone', () => {
    const patterns = systemSuites.flatMap(({ files = [] }) => files)
    expect(patterns.filter((pattern) => filesOf({ files: [pattern] }).length === 0)).toEqual([])
  })

  it('each have a name of their own, and a duration from `npm test -- system NAME --record`', () => {
    const names = systemSuites.map(({ name }) => name)
    expect([...new Set(names)]).toEqual(names)
    expect(Object.keys(measuredSeconds).toSorted()).toEqual(names.toSorted())
  })

  it('are each in one shard, and all shards take at most 200 minutes', () => {
    const shards: Suite[][] = packShards()
    expect(shards.flat()).toEqual(systemSuites)
    const seconds = shards.map((shard): number => estimateSeconds(shard))
    expect(Math.max(...seconds)).toBeLessThanOrEqual(shardSecondsMax)
    // On one machine, each need is set up once.
    const setUpSeconds = estimateSeconds([{ name: 'all', needs: systemSuites.flatMap(({ needs }) => needs) }], {
      all: 0,
    })
    const testSeconds = shards.map((shard): number => estimateSeconds(shard.map((suite) => ({ ...suite, needs: [] }))))
    expect(testSeconds.reduce((sum, each) => sum + each, setUpSeconds)).toBeLessThanOrEqual(200 * 60)
  })
})

describe('a shard', () => {
  const suites = (needs: string[]): Suite[] => [...'abcd'].map((name) => ({ name, needs }))

  it('runs three suites at once, the longest first', () => {
    expect(estimateSeconds(suites([]), { a: 10, b: 20, c: 50, d: 60 })).toBe(60)
    expect(estimateSeconds(suites([]), { a: 40, b: 40, c: 50, d: 60 })).toBe(80)
  })

  it('runs an exclusive suite by itself', () => {
    const exclusive = { name: 'e', needs: [], isExclusive: true }
    expect(estimateSeconds([...suites([]), exclusive], { a: 10, b: 20, c: 50, d: 60, e: 5 })).toBe(65)
  })

  it('ends where the next suite and the set-up would exceed its limit', () => {
    const seconds = Object.fromEntries([...'abcd'].map((name) => [name, shardSecondsMax / 2]))
    const sizes = (needs: string[]) => packShards(suites(needs), seconds).map((shard: Suite[]) => shard.length)
    expect(sizes([])).toEqual([4])
    expect(sizes(['chromium'])).toEqual([3, 1])
  })
})
