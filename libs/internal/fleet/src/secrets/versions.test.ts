import type { Application, Revision, StoredApplication } from '@cluster/rollout'
import { describe, expect, it } from 'vitest'
import { boundText, type Keys, machineTextKeys, unitKeys, viewOf } from '../../test/secret-views.ts'
import type { IndexedSecret } from '../registry/secret-codecs.ts'
import { effectiveVersions, isSettled, secretsInUse } from './versions.ts'

const password = (current: number | undefined, versions = [1, 2, 3, 4]): IndexedSecret => ({
  name: 'password',
  lastVersion: 4,
  current,
  versions: versions.map((version) => ({ version, atMs: 0, user: 'ann', only: [], recipient: '' })),
})

/** Three revisions, of which the second is the good one. Revision N names version N. */
function shop(state: Application['state'], ...lines: readonly string[]): StoredApplication {
  const records = [1, 2, 3].map((number) => ({
    number,
    sha256: '',
    atMs: 0,
    user: 'ann',
    cause: { kind: 'apply' } as const,
  }))
  const revision = (number: number): Revision => ({
    groups: [{ name: 'db.service', text: boundText(number, ...lines), targetState: 'launched', source: 'db.service' }],
    sources: [],
  })
  return {
    name: 'shop',
    application: { state, revisions: records, good: 2, scale: {} },
    revisions: new Map(records.map(({ number }) => [number, revision(number)])),
  }
}
const unapplied: StoredApplication = { name: 'shop', application: undefined, revisions: new Map() }

describe('a new revision gets', () => {
  it.each<[string, Application['state'], IndexedSecret, number]>([
    ['the version that is being rolled out', 'rolling', password(3), 3],
    ['the good version once a rollback has begun', 'rolling-back', password(3), 2],
    ['the good version after a rollback', 'rolled-back', password(3), 2],
    ['a version that was set after a rollback', 'rolled-back', password(4), 4],
    ['the last version if the good one is deleted', 'rolled-back', password(3, [3]), 3],
    ['the version in use of a secret that was removed', 'rolled-back', password(undefined), 2],
    ['the version that was set last during a destroy', 'destroying', password(2), 2],
  ])('%s', (_, state, secret, version) =>
    expect(effectiveVersions([secret], shop(state, 'Secret=other@4')).get('password')?.version).toBe(version),
  )

  it('no version of a removed secret that no revision names', () =>
    expect(effectiveVersions([password(undefined)], unapplied).size).toBe(0))
})

describe('the versions in use', () => {
  const inUse = (stored: StoredApplication, keys: Keys = {}) =>
    secretsInUse(stored, viewOf(keys))?.map(({ version }) => version)

  it.each<[Application['state'], readonly number[]]>([
    ['rolling', [2, 3]],
    ['rolling-back', [2, 3]],
    ['halted', [2, 3]],
    ['rolled-back', [2]],
    ['destroying', []],
  ])('of an application that is %s are %j', (state, versions) => expect(inUse(shop(state))).toEqual(versions))

  it('are unknown while a revision cannot be read', () =>
    expect(inUse({ ...shop('rolling'), revisions: new Map() })).toBeUndefined())

  it("include every text of the application's units, and none of another application", () => {
    const keys = {
      ...unitKeys('edge.service', boundText(1, 'Global=true')),
      ...machineTextKeys('edge.service', 'm1', boundText(2, 'Global=true')),
      ...unitKeys('blog.service', boundText(3)),
      'job/blog.service/app': 'blog',
    }
    expect(inUse(unapplied, keys)).toEqual([1, 2])
  })
})

it('a secret is settled only when it has no value but the current one', () => {
  expect(isSettled(password(2, [2]))).toBe(true)
  expect(isSettled(password(2, [1, 2]))).toBe(false)
  expect(isSettled(password(undefined, [2]))).toBe(false)
})
