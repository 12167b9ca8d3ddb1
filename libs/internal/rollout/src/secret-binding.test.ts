import {
  readFleetSettings,
  readOptionsOrEmpty,
  secretSetsDirectory,
  secretsPlaceholder,
} from '@cluster/unit-file/internal'
import { describe, expect, it } from 'vitest'
import type { Application, StoredApplication } from './application.ts'
import { missingSecretRefusals, proposeRollback, proposeSecretChange } from './commit.ts'
import type { Revision } from './revision.ts'
import { bindSecrets, revisionSecrets, type SecretVersions, secretSetOf } from './secret-binding.ts'

const textOf = (program: string, ...lines: readonly string[]): string =>
  `[Service]\nExecStart=/bin/${program} ${secretsPlaceholder}\n\n[X-Fleet]\n${lines.join('\n')}\n`
const content = (text: string, instanceText?: string): Revision => ({
  groups: [
    {
      name: 'db@.service',
      text,
      targetState: 'launched',
      source: 'db@.service',
      instances: [{ instance: 'eu', text: instanceText }],
    },
  ],
  sources: [],
})
const password = (version: number, ...only: readonly string[]): SecretVersions =>
  new Map([['password', { version, only }]])
const settingsOf = ({ groups }: Revision) => readFleetSettings('', readOptionsOrEmpty(groups[0]?.text ?? ''))

describe('binding', () => {
  const unbound = content(textOf('db', 'Secret=password', 'AutoRollback=yes'))
  const bind = () => bindSecrets(unbound, 'shop', password(1, 'role=db'))

  it('writes the version, its --only and the directory of its set, and keeps other settings', () => {
    const secrets = [{ name: 'password', version: 1 }]
    const secretSet = secretSetOf('shop', secrets)
    expect(settingsOf(bind())).toMatchObject({ secrets, secretSet, secretOnly: ['role=db'], autoRollback: true })
    expect(bind().groups[0]?.text).toContain(`ExecStart=/bin/db ${secretSetsDirectory}/${secretSet}\n`)
  })

  it('requires the --only labels of every secret of a unit', () => {
    const versions = new Map([...password(1, 'role=db'), ['token', { version: 1, only: ['zone=a'] }]])
    const bound = bindSecrets(content(textOf('db', 'Secret=password', 'Secret=token')), 'shop', versions)
    expect(settingsOf(bound).secretOnly).toEqual(['role=db', 'zone=a'])
  })

  it('leaves nothing of an earlier binding', () =>
    expect(bindSecrets(bind(), 'shop', password(2))).toEqual(bindSecrets(unbound, 'shop', password(2))))

  it('removes a SecretSet= from a text that names no secret', () => {
    const forged = content(textOf('db', `SecretSet=${'a'.repeat(64)}`))
    expect(settingsOf(bindSecrets(forged, 'shop', password(1))).secretSet).toBeUndefined()
  })

  it('reaches an instance with a text of its own', () => {
    const bound = bindSecrets(content(textOf('db'), textOf('db', 'Secret=password')), 'shop', password(3))
    expect(revisionSecrets(bound)).toMatchObject([{ name: 'password', version: 3 }])
  })

  it('leads to a refusal for each secret without a value', () => {
    const bound = bindSecrets(content(textOf('db', 'Secret=password', 'Secret=token')), 'shop', password(1))
    expect(missingSecretRefusals('shop', bound)).toMatchObject([{ kind: 'missing-secret', line: 'Secret=token' }])
  })
})

it('a set depends on the application and the versions, but not on their order', () => {
  const one = { name: 'password', version: 1 }
  const other = { name: 'token', version: 1 }
  const set = secretSetOf('shop', [one, other])
  expect(secretSetOf('shop', [other, one])).toBe(set)
  expect(secretSetOf('blog', [one, other])).not.toBe(set)
  expect(secretSetOf('shop', [one, { ...other, version: 2 }])).not.toBe(set)
})

describe('a new value', () => {
  const release = (program: string, version: number, autoRollback = 'yes') =>
    bindSecrets(content(textOf(program, 'Secret=password', `AutoRollback=${autoRollback}`)), 'shop', password(version))

  /** Revision 1 is the good one, and runs `old`. Revision 2 runs `new`. */
  function shop(state: Application['state'], autoRollback?: string): StoredApplication {
    const records = [1, 2].map((number) => ({
      number,
      sha256: '',
      atMs: 0,
      user: 'ann',
      cause: { kind: 'apply' } as const,
    }))
    const revisions = new Map(['old', 'new'].map((program, at) => [at + 1, release(program, 1, autoRollback)]))
    return { name: 'shop', application: { state, revisions: records, good: 1, scale: {} }, revisions }
  }

  it('makes a revision only once', () => {
    const causeOf = (version: number) =>
      proposeSecretChange(shop('rolling'), new Map(), ['password'], password(version))?.cause
    expect(causeOf(2)).toEqual({ kind: 'secret', name: 'password' })
    expect(causeOf(1)).toBeUndefined()
  })

  it('changes nothing if no unit names the secret', () =>
    expect(proposeSecretChange(shop('rolling'), new Map(), ['token'], password(2))).toBeUndefined())

  it('does not revive an application that is being destroyed', () =>
    expect(proposeSecretChange(shop('destroying'), new Map(), ['password'], password(2))).toBeUndefined())

  it('is kept by a rollback to an earlier revision', () =>
    expect(proposeRollback(shop('rolling'), new Map(), 1, password(2))).toMatchObject({
      value: { revision: release('old', 2) },
    }))

  it.each([
    ['rolled-back', 'yes', 'old', 'old'],
    ['rolled-back', 'yes', 'new', 'new'],
    ['rolling-back', 'yes', 'new', 'old'],
    ['rolling-back', 'no', 'new', 'new'],
  ] as const)('while %s with AutoRollback=%s gives a unit with the %s text the %s one', (state, auto, has, gets) => {
    const options = readOptionsOrEmpty(release(has, 1, auto).groups[0]?.text ?? '')
    const units = new Map([['db@eu.service', { options }]])
    expect(proposeSecretChange(shop(state, auto), units, ['password'], password(2))?.revision).toEqual(
      release(gets, 2, auto),
    )
  })
})
