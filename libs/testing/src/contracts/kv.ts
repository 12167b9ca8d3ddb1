/**
 * The contract suite of the `Kv` port. Call `kvContract({ name: 'etcd', open, supports })` inside a vitest file. Its
 * last tests compare the adapter with the model on random commands.
 * @packageDocumentation
 */

import {
  type Conflict,
  createElection,
  follow,
  type Key,
  type Kv,
  type KvEntry,
  type KvEvent,
  type PutOptions,
  type Revision,
  withLock,
} from '@cluster/kv'
import { toRevision } from '@cluster/kv/internal'
import { argumentRules as is, isClusterError, type Result, seededRandom } from '@cluster/prelude'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { checkArgument } from '../errors.ts'
import { createModelKv } from '../fakes/model-kv.ts'
import { createManualClock } from '../manual-clock.ts'

/** A store for one run of the suite. Each test works below a prefix of its own. */
export type KvStoreUnderTest = {
  readonly kv: Kv
  /** Advances the store's clock. Absent for a store that runs in real time. */
  readonly advance?: (ms: number) => Promise<void>
  /** Compacts the store's event history up to the current revision. */
  readonly compact: () => Promise<void>
  /** Closes `kv` first, then whatever else `open` has started. */
  readonly close: () => PromiseLike<void>
}

/** Optional behaviour in which stores differ. */
export type KvOptionalFeatures = {
  /**
   * `watch` accepts a call without revision and signal, and then runs from now until the store is closed. Default:
   * false.
   */
  readonly watchesFromNow?: boolean
  /** A failed conditional write returns the entry that it found. */
  readonly found: boolean
  /**
   * The store has directories, as etcd v2: they outlive their keys, conflict with values, and are deleted in one event.
   * Without them, deleting a prefix sends one event per key.
   */
  readonly directories: boolean
  /** Without directories: a key may have a value and keys below it. Default `true`. */
  readonly nestedValues?: boolean | undefined
  /** An unconditional put on an existing key resets its `createdRevision`. Default `true`. */
  readonly remakes?: boolean | undefined
}

/** The implementation of `Kv` to test: a name for the titles, how to open it, and its optional features. */
export type KvContractOptions = {
  readonly name: string
  /** Starts or connects to the store. It is called again after `close`, to test a closed store. */
  readonly open: () => Promise<KvStoreUnderTest>
  readonly supports: KvOptionalFeatures
}

/** Registers the contract's tests with vitest. @throws TestingError `testing/invalid-argument` */
export function kvContract(options: KvContractOptions): void {
  checkArgument.members('options', options, { name: is.string, open: is.function, supports: is.object })
  const { name, open, supports } = options
  const { remakes = true, nestedValues = true } = supports
  describe(`${name} keeps the contract of a key-value store`, () => {
    let opened: KvStoreUnderTest | undefined
    let prefixes = 0
    beforeAll(async () => {
      opened = await open()
    })
    afterAll(() => opened?.close())

    const store = (): KvStoreUnderTest => {
      if (opened === undefined) throw new Error('the store was not opened')
      return opened
    }
    const start = () => {
      prefixes += 1
      return { kv: store().kv, at: `/contract-${prefixes}` }
    }

    describe('locks and elections', () => {
      it('passes a lock from one contender to the next, with rising tokens', async () => {
        const { kv, at } = start()
        const steps: number[] = []
        const contend = (): Promise<void> =>
          withLock(kv, `${at}/lock`, { ttlSeconds: 600 }, async ({ token }) => {
            steps.push(token)
            await put(kv, `${at}/work`, '1')
            steps.push(token)
          })
        await Promise.all([contend(), contend(), contend()])
        expect(new Set(steps).size).toBe(3)
        expect(steps).toEqual(steps.toSorted((one, other) => one - other))
        expect(await kv.get(`${at}/lock`)).toBeUndefined()
      })

      it('shows observers the token of a leader that has renewed its key, and then its resignation', async () => {
        const { kv, at } = start()
        const election = createElection(kv, `${at}/leader`, { ttlSeconds: 600 })
        const { token, close } = await election.campaign('a')
        const value = (await kv.get(`${at}/leader`))?.value ?? ''
        await kv.put(`${at}/leader`, value, { isRefresh: true, ttlSeconds: 600, onlyIf: { kind: 'value', value } })
        const updates = election.observe()
        expect((await updates.next()).value).toEqual({ kind: 'leader', value: 'a', token })
        const [next] = await Promise.all([updates.next(), close()])
        expect(next.value).toEqual({ kind: 'no-leader' })
        await updates.return()
      })
    })

    describe('reading', () => {
      it('returns the base64 of a file of 1 MiB, also if every character is escaped on the wire', async () => {
        const { kv, at } = start()
        const value = '+/'.repeat(2 * Math.ceil(2 ** 20 / 3))
        for (const name of ['a', 'b', 'c', 'd']) await put(kv, `${at}/${name}`, value)
        expect((await kv.get(`${at}/a`))?.value === value).toBe(true)
        expect((await kv.range(at)).entries.map((entry) => entry.value === value)).toEqual([true, true, true, true])
        await kv.deletePrefix(at)
      })

      it('returns no entries and the current revision for a prefix that does not exist', async () => {
        const { kv, at } = start()
        const before = await put(kv, `${at}-other/a`, '1')
        const snapshot = await kv.range(at)
        expect(snapshot.entries).toEqual([])
        expect(snapshot.revision).toBeGreaterThanOrEqual(before)
      })

      it('lists the keys below a prefix in byte order, without the prefix itself and keys that only begin like it', async () => {
        const { kv, at } = start()
        // U+FF5E sorts before U+1F600 by bytes, after it by JavaScript's code units.
        const below = ['/a', '/a b', '/b/c/d', '/b/e', '/b.f', '/\uff5e', '/\u{1f600}']
        for (const path of [...below].reverse()) await put(kv, at + path, path)
        await put(kv, `${at}x/a`, 'namesake')
        const { entries } = await kv.range(at)
        const bytes = (key: Key): string =>
          [...new TextEncoder().encode(key)].map((byte) => String.fromCharCode(byte)).join('')
        const sorted = below.map((path) => at + path).sort((left, right) => (bytes(left) < bytes(right) ? -1 : 1))
        expect(entries.map(({ key }) => key)).toEqual(sorted)
        expect(entries.every(({ key, value }) => key === at + value)).toBe(true)
      })

      it('reads the whole store below the slash', async () => {
        const { kv, at } = start()
        await put(kv, `${at}/a`, '1')
        expect((await kv.range('/')).entries.map(({ key }) => key)).toContain(`${at}/a`)
      })

      it('gives one entry with the revision that its put answered', async () => {
        const { kv, at } = start()
        const revision = await put(kv, `${at}/a`, 'x')
        expect(await kv.get(`${at}/a`)).toEqual({ key: `${at}/a`, value: 'x', revision })
        expect((await kv.range(at)).entries).toEqual([{ key: `${at}/a`, value: 'x', revision }])
      })

      it('keeps createdRevision on a conditional write, and resets it on an unconditional one', async () => {
        const { kv, at } = start()
        const key = `${at}/a`
        const createdRevision = await put(kv, key, 'x')
        const revision = await put(kv, key, 'y', { onlyIf: { kind: 'revision', revision: createdRevision } })
        expect(await kv.get(key)).toEqual({ key, value: 'y', revision, createdRevision })
        expect((await kv.range(at)).entries).toEqual([{ key, value: 'y', revision, createdRevision }])
        await put(kv, key, 'z')
        expect((await kv.get(key))?.createdRevision).toBe(remakes ? undefined : createdRevision)
      })

      it('finds no entry where there is none: absent, a directory, below a value', async () => {
        const { kv, at } = start()
        await put(kv, `${at}/dir/value`, 'x')
        for (const key of [`${at}/none`, `${at}/dir`, `${at}/dir/value/below`])
          expect(await kv.get(key)).toBeUndefined()
        expect((await kv.range(`${at}/dir/value`)).entries).toEqual([])
      })
    })

    describe('values and keys', () => {
      it.each<[string, string]>([
        ['nothing', ''],
        ['spaces and signs of forms', ' a+b=c&d;e%41%zz '],
        ['lines', 'a\nb\r\n\tc\n'],
        ['what JSON and HTML escape', '"\\/<>&\'\u2028\u2029'],
        ['every control character', String.fromCharCode(...Array.from({ length: 32 }, (_, code) => code), 127)],
        ['languages and pairs', 'Grüße, 世界, שלום, \u{1f680}\u{10ffff}'],
        ['forms that look the same', '\u00e9 e\u0301'],
        ['text that looks like an answer', '{"errorCode":100,"node":{"dir":true}}'],
        ['300 kB', 'läng'.repeat(60_000)],
      ])('keeps a value of %s', async (_, value) => {
        const { kv, at } = start()
        await put(kv, `${at}/key`, value)
        expect((await kv.get(`${at}/key`))?.value).toBe(value)
        expect((await kv.range(at)).entries[0]?.value).toBe(value)
      })

      it('stores U+FFFD in place of a lone surrogate', async () => {
        const { kv, at } = start()
        await put(kv, `${at}/key`, 'a\ud800b')
        expect((await kv.get(`${at}/key`))?.value).toBe('a\ufffdb')
      })

      it.each([
        'web@1.service',
        'dev-disk\\x2dby.swap',
        'a:b',
        'a b',
        '100%',
        '%41',
        '%2F',
        'a+b',
        'a;b',
        'a?b#c',
        'a&b=c',
        '~!*()\'"',
        'ä',
        '\u{1f600}',
        '...',
        'a\tb',
      ])('keeps %j as a part of a key', async (part) => {
        const { kv, at } = start()
        const key = `${at}/${part}/${part}`
        const watched = watch(kv, at, (await kv.range(at)).revision)
        const revision = await put(kv, key, part)
        expect(await kv.get(key)).toEqual({ key, value: part, revision })
        expect(await watched.take(1)).toEqual([{ type: 'put', key, value: part, revision }])
        expect((await kv.delete(key)).ok).toBe(true)
        await watched.stop()
      })

      it.each(['', 'a', '/', '/a/', '//a', '/a//b', '/a/./b', '/a/../b', `/${'x'.repeat(5000)}`])(
        'refuses %.20j as a key',
        async (key) => {
          const { kv } = start()
          expect(await codeOf(kv.get(key))).toBe('kv/invalid-key')
          expect(await codeOf(kv.put(key, 'x'))).toBe('kv/invalid-key')
          expect(await codeOf(kv.delete(key))).toBe('kv/invalid-key')
          if (key !== '/') expect(await codeOf(kv.range(key))).toBe('kv/invalid-key')
          if (key !== '/') expect(await codeOf(kv.deletePrefix(key))).toBe('kv/invalid-key')
        },
      )

      it('refuses a value below a value, and says which', async () => {
        const { kv, at } = start()
        await put(kv, `${at}/file`, 'x')
        const error = await kv.put(`${at}/file/below`, 'y').catch((thrown: unknown) => thrown)
        expect(error).toMatchObject({ code: 'kv/invalid-key', message: expect.stringContaining(`${at}/file`) })
      })

      if (supports.directories) {
        it('refuses a value in place of a directory', async () => {
          const { kv, at } = start()
          await put(kv, `${at}/dir/a`, 'x')
          expect(await codeOf(kv.put(`${at}/dir`, 'y'))).toBe('kv/invalid-key')
          expect(await codeOf(kv.put(`${at}/dir`, '', { onlyIf: { kind: 'present' } }))).toBe('kv/invalid-key')
          expect(await codeOf(kv.put(`${at}/dir`, 'y', { onlyIf: { kind: 'value', value: '' } }))).toBe(
            'kv/invalid-key',
          )
          expect((await kv.put(`${at}/dir`, 'y', { onlyIf: { kind: 'absent' } })).ok).toBe(false)
          expect(await kv.delete(`${at}/dir`)).toEqual(conflictAt(`${at}/dir`, undefined))
          expect((await kv.get(`${at}/dir/a`))?.value).toBe('x')
        })
      } else if (nestedValues) {
        it('takes a value where others are below, and keeps them', async () => {
          const { kv, at } = start()
          await put(kv, `${at}/dir/a`, 'x')
          await put(kv, `${at}/dir`, 'y')
          expect((await kv.range(at)).entries.map(({ value }) => value)).toEqual(['y', 'x'])
          expect((await kv.delete(`${at}/dir`)).ok).toBe(true)
          expect((await kv.get(`${at}/dir/a`))?.value).toBe('x')
        })
      }
    })

    describe('conditions', () => {
      const expectConflict = async (result: Result<Revision, Conflict>, key: Key, found: KvEntry | undefined) => {
        if (supports.found) expect(remakes ? result : withoutAge(result)).toEqual(conflictAt(key, found))
        else expect(result).toMatchObject({ ok: false, error: { kind: 'conflict', key } })
      }

      it.each<[string, string, (there: KvEntry) => PutOptions['onlyIf'], boolean]>([
        ['absent, but it is there', 'old', () => ({ kind: 'absent' }), false],
        ['present, and it is', 'old', () => ({ kind: 'present' }), true],
        ['a value that is right', 'old', () => ({ kind: 'value', value: 'old' }), true],
        ['a value that is wrong', 'old', () => ({ kind: 'value', value: 'Old' }), false],
        ['an empty value that is right', '', () => ({ kind: 'value', value: '' }), true],
        ['an empty value that is wrong', 'old', () => ({ kind: 'value', value: '' }), false],
        ['a value where it is empty', '', () => ({ kind: 'value', value: 'old' }), false],
        ['a revision that is right', 'old', ({ revision }) => ({ kind: 'revision', revision }), true],
        [
          'a revision that is wrong',
          'old',
          ({ revision }) => ({ kind: 'revision', revision: toRevision(revision - 1) }),
          false,
        ],
        ['revision 0', 'old', () => ({ kind: 'revision', revision: toRevision(0) }), false],
      ])('put and delete only if %s', async (_, value, onlyIfOf, holds) => {
        const { kv, at } = start()
        const key = `${at}/key`
        const there: KvEntry = { key, value, revision: await put(kv, key, value) }
        const written = await kv.put(key, 'new', { onlyIf: onlyIfOf(there) ?? { kind: 'absent' } })
        expect(written.ok).toBe(holds)
        if (!holds) await expectConflict(written, key, there)
        expect((await kv.get(key))?.value).toBe(holds ? 'new' : value)

        const again: KvEntry = { key, value, revision: await put(kv, key, value) }
        const deleted = await kv.delete(key, { onlyIf: onlyIfOf(again) ?? { kind: 'absent' } })
        expect(deleted.ok).toBe(holds)
        if (!holds) await expectConflict(deleted, key, again)
        expect((await kv.get(key)) === undefined).toBe(holds)
      })

      it.each<[string, PutOptions['onlyIf'], boolean]>([
        ['absent', { kind: 'absent' }, true],
        ['present', { kind: 'present' }, false],
        ['a value', { kind: 'value', value: 'x' }, false],
        ['an empty value', { kind: 'value', value: '' }, false],
        ['a revision', { kind: 'revision', revision: toRevision(1) }, false],
      ])('put only if %s, where nothing is', async (_, onlyIf, holds) => {
        const { kv, at } = start()
        const key = `${at}/key`
        const result = await kv.put(key, 'new', onlyIf === undefined ? {} : { onlyIf })
        expect(result.ok).toBe(holds)
        if (!holds) expect(result).toEqual(conflictAt(key, undefined))
        const deleted = await kv.delete(`${at}/none`, onlyIf === undefined ? {} : { onlyIf })
        expect(deleted).toEqual(conflictAt(`${at}/none`, undefined))
      })

      it('a write that is refused leaves no trace', async () => {
        const { kv, at } = start()
        const revision = await put(kv, `${at}/key`, 'old')
        await kv.put(`${at}/key`, 'new', { onlyIf: { kind: 'absent' } })
        await kv.delete(`${at}/none`)
        expect(await kv.get(`${at}/key`)).toEqual({ key: `${at}/key`, value: 'old', revision })
        const watched = watch(kv, at, revision)
        await put(kv, `${at}/last`, '')
        expect((await watched.take(1)).map(({ key }) => key)).toEqual([`${at}/last`])
        await watched.stop()
      })

      it('one of many creates wins', async () => {
        const { kv, at } = start()
        const create = (value: number) => kv.put(`${at}/key`, String(value), { onlyIf: { kind: 'absent' } })
        const results = await Promise.all(Array.from({ length: 10 }, (_, value) => create(value)))
        expect(results.filter(({ ok }) => ok)).toHaveLength(1)
        expect((await kv.get(`${at}/key`))?.value).toBe(String(results.findIndex(({ ok }) => ok)))
      })

      it('no increment is lost among writers that compare revisions', async () => {
        const { kv, at } = start()
        const key = `${at}/count`
        await put(kv, key, '0')
        const increment = async (): Promise<void> => {
          for (;;) {
            const entry = await kv.get(key)
            if (entry === undefined) throw new Error('the counter is gone')
            const onlyIf = { kind: 'revision', revision: entry.revision } as const
            if ((await kv.put(key, String(Number(entry.value) + 1), { onlyIf })).ok) return
          }
        }
        await Promise.all(
          Array.from({ length: 4 }, async () => {
            for (let count = 0; count < 5; count++) await increment()
          }),
        )
        expect((await kv.get(key))?.value).toBe('20')
      })
    })

    describe('time to live', () => {
      it('is shown while it lasts, and ends with a put without one', async () => {
        const { kv, at } = start()
        await put(kv, `${at}/key`, 'x', { ttlSeconds: 100 })
        const watched = watch(kv, at, (await kv.range(at)).revision)
        expect((await kv.get(`${at}/key`))?.ttlSeconds).toSatisfy((ttl: number) => ttl > 90 && ttl <= 100)
        expect((await kv.range(at)).entries[0]?.ttlSeconds).toSatisfy((ttl: number) => ttl > 90 && ttl <= 100)
        await put(kv, `${at}/key`, 'x', { ttlSeconds: 500, onlyIf: { kind: 'value', value: 'x' } })
        expect((await kv.get(`${at}/key`))?.ttlSeconds).toSatisfy((ttl: number) => ttl > 490 && ttl <= 500)
        await put(kv, `${at}/key`, 'x')
        expect((await kv.get(`${at}/key`))?.ttlSeconds).toBeUndefined()
        const [refreshed, lasting] = await watched.take(2)
        expect(refreshed).toMatchObject({ type: 'put', value: 'x', ttlSeconds: expect.any(Number) })
        expect(lasting).not.toHaveProperty('ttlSeconds')
        await watched.stop()
      })

      it('restarts with a refresh, which sends no event and requires the current value', async () => {
        const { kv, at } = start()
        await put(kv, `${at}/key`, 'x', { ttlSeconds: 100 })
        const watched = watch(kv, at, (await kv.range(at)).revision)
        const refresh = (value: string) =>
          kv.put(`${at}/key`, value, { isRefresh: true, ttlSeconds: 500, onlyIf: { kind: 'value', value } })
        expect((await refresh('x')).ok).toBe(true)
        expect((await refresh('y')).ok).toBe(false)
        expect(await kv.get(`${at}/key`)).toMatchObject({ value: 'x', ttlSeconds: expect.any(Number) })
        expect((await kv.get(`${at}/key`))?.ttlSeconds).toBeGreaterThan(490)
        await put(kv, `${at}/news`, '1')
        let [event] = await watched.take(1)
        // A store without silent refreshes sends a put event with the same value.
        if (event?.type === 'put' && event.value === 'x') [event] = await watched.take(1)
        expect(event).toMatchObject({ key: `${at}/news` })
        await watched.stop()
      })

      it('is not restarted by a refresh that names an earlier write of the same value', async () => {
        const { kv, at } = start()
        const write = () => put(kv, `${at}/key`, 'x', { ttlSeconds: 100, isLeased: true })
        const refresh = (revision: Revision) =>
          kv.put(`${at}/key`, 'x', { isRefresh: true, ttlSeconds: 100, onlyIf: { kind: 'revision', revision } })
        const [first, second] = [await write(), await write()]
        expect([(await refresh(first)).ok, (await refresh(second)).ok, (await refresh(first)).ok]).toEqual([
          false,
          true,
          false,
        ])
        expect((await kv.get(`${at}/key`))?.value).toBe('x')
      })

      it('expires the entry and notifies watchers, unless the entry was put again in time', async () => {
        const { kv, at } = start()
        await put(kv, `${at}/kept`, 'x', { ttlSeconds: 1 })
        await put(kv, `${at}/kept`, 'x', { ttlSeconds: 1000 })
        // The revision comes from the write: the entry may have expired before a second request.
        const watched = watch(kv, at, await put(kv, `${at}/gone`, 'x', { ttlSeconds: 1 }))
        await store().advance?.(2000)
        const [event] = await watched.take(1)
        expect(event).toMatchObject({ type: 'delete', key: `${at}/gone`, expired: true })
        expect((await kv.range(at)).entries.map(({ key }) => key)).toEqual([`${at}/kept`])
        expect(await kv.get(`${at}/gone`)).toBeUndefined()
        expect((await kv.put(`${at}/gone`, 'y', { onlyIf: { kind: 'absent' } })).ok).toBe(true)
        await watched.stop()
      })
    })

    describe('removing a prefix', () => {
      const removal = supports.directories ? 'delete-prefix' : 'delete'
      it('removes it and everything below at one revision, but no key that only begins like it', async () => {
        const { kv, at } = start()
        for (const path of ['/d/a', '/d/b/c', '/dx/a']) await put(kv, at + path, '1')
        const watched = watch(kv, at, (await kv.range(at)).revision)
        const revision = await kv.deletePrefix(`${at}/d`)
        expect((await kv.range(at)).entries.map(({ key }) => key)).toEqual([`${at}/dx/a`])
        const gone = supports.directories ? [`${at}/d`] : [`${at}/d/a`, `${at}/d/b/c`]
        expect(await watched.take(gone.length)).toEqual(
          gone.map((key) => ({ type: removal, key, revision, expired: false })),
        )
        expect((await kv.put(`${at}/d`, 'now a value')).ok).toBe(true)
        await watched.stop()
      })

      it('notifies watchers of the prefix, and of prefixes below it, with their own prefix', async () => {
        const { kv, at } = start()
        await put(kv, `${at}/d/b/c`, '1')
        const { revision } = await kv.range(at)
        const same = watch(kv, `${at}/d`, revision)
        const below = watch(kv, `${at}/d/b`, revision)
        const beside = watch(kv, `${at}/e`, revision)
        await put(kv, `${at}/d/b/c`, '2')
        await Promise.all([same.take(1), below.take(1)])
        await kv.deletePrefix(`${at}/d`)
        const [atPrefix, atBelow] = supports.directories ? [`${at}/d`, `${at}/d/b`] : [`${at}/d/b/c`, `${at}/d/b/c`]
        expect(await same.take(1)).toMatchObject([{ type: removal, key: atPrefix }])
        expect(await below.take(1)).toMatchObject([{ type: removal, key: atBelow }])
        await put(kv, `${at}/e/a`, '1')
        expect(await beside.take(1)).toMatchObject([{ type: 'put', key: `${at}/e/a` }])
        await Promise.all([same.stop(), below.stop(), beside.stop()])
      })

      it('removes a single value, too, and does nothing where nothing is', async () => {
        const { kv, at } = start()
        await put(kv, `${at}/a`, '1')
        const { revision } = await kv.range(at)
        const watched = watch(kv, at, revision)
        expect(await kv.deletePrefix(`${at}/none`)).toBeGreaterThanOrEqual(revision)
        expect(await kv.deletePrefix(`${at}/a/below`)).toBeGreaterThanOrEqual(revision)
        await kv.deletePrefix(`${at}/a`)
        expect(await watched.take(1)).toMatchObject([{ type: 'delete', key: `${at}/a`, expired: false }])
        await watched.stop()
      })
    })

    describe('watching', () => {
      it('tells what happens, in order, and only below the prefix', async () => {
        const { kv, at } = start()
        const watched = watch(kv, `${at}/d`, (await kv.range(at)).revision)
        await put(kv, `${at}/d`.concat('x/a'), 'namesake')
        const first = await put(kv, `${at}/d/a`, '1')
        const second = await put(kv, `${at}/d/b/c`, '2')
        const third = await put(kv, `${at}/d/a`, '1')
        const deleted = await kv.delete(`${at}/d/a`)
        expect(await watched.take(4)).toEqual([
          { type: 'put', key: `${at}/d/a`, value: '1', revision: first },
          { type: 'put', key: `${at}/d/b/c`, value: '2', revision: second },
          { type: 'put', key: `${at}/d/a`, value: '1', revision: third },
          { type: 'delete', key: `${at}/d/a`, revision: deleted.ok ? deleted.value : undefined, expired: false },
        ])
        await watched.stop()
      })

      it('starts at a past revision, and neither misses nor repeats an event', async () => {
        const { kv, at } = start()
        const revisions: Revision[] = []
        for (let count = 0; count < 10; count++) revisions.push(await put(kv, `${at}/key`, String(count)))
        const watched = watch(kv, at, revisions[3] ?? toRevision(0))
        expect(values(await watched.take(6))).toEqual(['4', '5', '6', '7', '8', '9'])
        await put(kv, `${at}/key`, 'now')
        expect(values(await watched.take(1))).toEqual(['now'])
        await watched.stop()
      })

      it('buffers events for a slow consumer', async () => {
        const { kv, at } = start()
        const watched = watch(kv, at, (await kv.range(at)).revision)
        await put(kv, `${at}/key`, 'first')
        await watched.take(1)
        for (let count = 0; count < 100; count++) await put(kv, `${at}/key`, String(count))
        expect(values(await watched.take(100))).toEqual(Array.from({ length: 100 }, (_, count) => String(count)))
        await watched.stop()
      })

      it('sees each of many writes at once exactly once, by growing revisions', async () => {
        const { kv, at } = start()
        const watched = watch(kv, at, (await kv.range(at)).revision)
        await Promise.all(Array.from({ length: 50 }, (_, count) => put(kv, `${at}/${count}`, String(count))))
        const events = await watched.take(50)
        expect(new Set(values(events)).size).toBe(50)
        expect(events.every((event, at) => event.revision > (events[at - 1]?.revision ?? 0))).toBe(true)
        await watched.stop()
      })

      it('ends without an error when its signal fires, before or while it waits', async () => {
        const { kv, at } = start()
        const { revision } = await kv.range(at)
        for await (const _ of kv.watch(at, revision, AbortSignal.abort())) throw new Error('nothing happened')
        const watched = watch(kv, at, revision)
        await put(kv, `${at}/key`, '1')
        await watched.take(1)
        expect(await watched.stop()).toBe('returned')
      })

      it('refuses to start at a compacted revision', async () => {
        const { kv, at } = start()
        const revision = await put(kv, `${at}/key`, '1')
        await put(kv, `${at}/key`, '2')
        await store().compact()
        const watched = watch(kv, at, revision)
        expect(await watched.ended()).toBe('kv/compacted')
        const current = watch(kv, at, (await kv.range(at)).revision)
        await put(kv, `${at}/key`, '3')
        expect(values(await current.take(1))).toEqual(['3'])
        await current.stop()
      })
    })

    describe('an invalid argument is refused by name, without affecting other callers', () => {
      const thrower = {
        get: () => {
          throw new Error('not to be read')
        },
      }
      const unreadable = (member: string, rest: object = {}): object =>
        Object.defineProperty({ ...rest }, member, thrower)
      const wrongTexts = [undefined, null, 5, 5n, true, {}, ['text'], new Uint8Array(30), Symbol('text')]
      const wrongOptions = [
        ['options', null],
        ['onlyIf', unreadable('onlyIf')],
        ['onlyIf', { onlyIf: null }],
        ['onlyIf.kind', { onlyIf: { kind: 'revison', revision: 1 } }],
        ['onlyIf.value', { onlyIf: { kind: 'value', value: 5 } }],
        ['onlyIf.value', { onlyIf: unreadable('value', { kind: 'value' }) }],
        ...['1', 1.5, -1, 1e300, Number.NaN, Number.POSITIVE_INFINITY].map(
          (revision) => ['onlyIf.revision', { onlyIf: { kind: 'revision', revision } }] as const,
        ),
        ['signal', { signal: {} }],
        // A malformed option must be refused, or the caller's intent would be ignored silently.
        ['ttl', { ttl: 30 }],
        ['signal', { signal: unreadable('aborted') }],
      ] as const
      const wrongTimes = ['5', 0, 0.5, -1, 1e300, Number.NaN].map((ttlSeconds) => ({ ttlSeconds }))
      it.each<readonly [argument: string, method: Exclude<keyof Kv, 'watch'>, rest: readonly unknown[]]>([
        ...wrongTexts.map((value) => ['value', 'put', [value]] as const),
        ...wrongOptions.map(([argument, options]) => [argument, 'put', ['x', options]] as const),
        ...wrongOptions.map(([argument, options]) => [argument, 'delete', [options]] as const),
        ...[...wrongTimes, unreadable('ttlSeconds')].map((options) => ['ttlSeconds', 'put', ['x', options]] as const),
        ...(['get', 'range', 'deletePrefix'] as const).map((method) => ['signal', method, [{}]] as const),
      ])('%s of %s, case %#', async (argument, method, rest) => {
        const { kv, at } = start()
        await put(kv, `${at}/key`, 'before')
        // The call is untyped, as from plain JavaScript.
        const refused: Promise<unknown> = Reflect.apply(kv[method], kv, [`${at}/key`, ...rest])
        await expect(refused).rejects.toMatchObject({
          code: 'kv/invalid-argument',
          message: expect.stringMatching(new RegExp(`^${argument} `)),
        })
        expect((await kv.get(`${at}/key`))?.value).toBe('before')
        await put(kv, `${at}/key`, 'after')
      })

      it.each([[undefined], [null], [5], [{}], [['/a']], ['/half/\ud800']])('a key that is %j', async (key) => {
        const { kv, at } = start()
        for (const method of ['get', 'put', 'delete', 'range', 'deletePrefix'] as const) {
          const refused: Promise<unknown> = Reflect.apply(kv[method], kv, [key, ...(method === 'put' ? ['x'] : [])])
          await expect(refused).rejects.toMatchObject({ code: 'kv/invalid-key' })
        }
        await put(kv, `${at}/key`, 'after')
      })

      it('a watch without a revision or a signal, or with something else for one', async () => {
        const { kv, at } = start()
        const { signal } = new AbortController()
        const missing = supports.watchesFromNow === true ? [] : [['after'], ['signal', 3]]
        for (const [argument, ...rest] of [...missing, ['after', '3', signal], ['signal', 3, {}]]) {
          const watching: AsyncIterable<unknown> = Reflect.apply(kv.watch, kv, [at, ...rest])
          const first = watching[Symbol.asyncIterator]().next()
          await expect(first).rejects.toMatchObject({
            code: 'kv/invalid-argument',
            message: expect.stringMatching(`^${argument} `),
          })
        }
      })

      it('a consumer of a watch that throws, while others watch', async () => {
        const { kv, at } = start()
        const { revision } = await kv.range(at)
        const other = watch(kv, at, revision)
        const consume = async (): Promise<void> => {
          for await (const events of kv.watch(at, revision, new AbortController().signal)) {
            throw new Error(`no use for ${events.length}`)
          }
        }
        const failed = expect(consume()).rejects.toThrow('no use for 1')
        await put(kv, `${at}/key`, '1')
        await failed
        await put(kv, `${at}/key`, '2')
        expect(values(await other.take(2))).toEqual(['1', '2'])
        await other.stop()
      })
    })

    it('gives up when the signal fires', async () => {
      const { kv, at } = start()
      const signal = AbortSignal.abort()
      expect(await codeOf(kv.range(at, signal))).toBe('kv/aborted')
      expect(await codeOf(kv.get(`${at}/a`, signal))).toBe('kv/aborted')
      expect(await codeOf(kv.put(`${at}/a`, '1', { signal }))).toBe('kv/aborted')
      expect(await codeOf(kv.delete(`${at}/a`, { signal }))).toBe('kv/aborted')
      expect(await codeOf(kv.deletePrefix(at, signal))).toBe('kv/aborted')
      expect(await kv.get(`${at}/a`)).toBeUndefined()
    })

    /**
     * Revisions differ between stores, so they are left out. Only whether `createdRevision` precedes the revision is
     * compared.
     */
    const compared = (items: readonly (KvEntry | KvEvent)[]): readonly unknown[] =>
      items.map(({ revision: _, ...rest }) => ({ ...rest, createdRevision: remakes && 'createdRevision' in rest }))

    it.each([1, 2, 3, 4])('answers random commands as the model does, seed %d', async (seed) => {
      const { kv, at } = start()
      const model = createModelKv({ clock: createManualClock() })
      const stores = [kv, model]
      const starts = await Promise.all(stores.map(async (each) => (await each.range(at)).revision))
      const watches = stores.map((each, which) => watch(each, at, starts[which] ?? toRevision(0)))
      const random = seededRandom(seed)
      const keys = supports.directories ? nestedKeys : flatKeys
      let events = 0
      for (let step = 0; step < 60; step++) {
        const command = randomCommand(random.next, at, keys)
        const [real, expected] = [await command.run(kv), await command.run(model)]
        expect(real, `step ${step}: ${command.name}`).toBe(expected)
        if (expected === 'written') events += 1
      }
      const contents = await Promise.all(stores.map(async (each) => compared((await each.range(at)).entries)))
      expect(contents[0]).toEqual(contents[1])
      const told = await Promise.all(watches.map(async (each) => compared(await each.take(events))))
      expect(told[0]).toEqual(told[1])
      await Promise.all(watches.map((each) => each.stop()))
    })
  })

  describe(`${name} keeps the contract of a closed store`, () => {
    let opened: KvStoreUnderTest | undefined
    beforeAll(async () => {
      opened = await open()
    })
    afterAll(() => opened?.close())

    it('ends watches and waits, and refuses later calls with kv/closed', async () => {
      if (opened === undefined) throw new Error('the store was not opened')
      const { kv } = opened
      const revision = await put(kv, '/closed/lock', 'held by another client')
      const watching = kv.watch('/closed', revision, new AbortController().signal)[Symbol.asyncIterator]().next()
      const updates = follow(kv, '/closed')
      await updates.next()
      const waits = [updates.next(), withLock(kv, '/closed/lock', {}, () => undefined)].map(codeOf)
      await kv.get('/closed/lock')
      const closing = opened.close()
      opened = undefined
      await Promise.all([closing, watching])
      const calls = [
        kv.get('/closed/a'),
        kv.range('/closed'),
        kv.put('/closed/a', '1'),
        kv.delete('/closed/a'),
        kv.deletePrefix('/closed'),
        withLock(kv, '/closed/other', {}, () => undefined),
        createElection(kv, '/closed/leader').campaign('a'),
        createElection(kv, '/closed/leader').observe().next(),
        follow(kv, '/closed').next(),
      ].map(codeOf)
      expect(await watching).toMatchObject({ done: true })
      expect(await Promise.all([...waits, ...calls])).toEqual([...waits, ...calls].map(() => 'kv/closed'))
    })
  })
}

type Command = { readonly name: string; readonly run: (kv: Kv) => Promise<string> }

/** These keys are directories of each other, so writes to them conflict. */
const nestedKeys = ['/a', '/a/b', '/a/b/c', '/d', '/d/e', '/f'] as const
/** These keys share a string prefix but are not below each other. */
const flatKeys = ['/a', '/a.b', '/a0', '/d/e', '/d/ee', '/f'] as const

/** A random put, delete or deletePrefix on one of the keys. */
function randomCommand(next: () => number, at: Key, keys: readonly [string, ...string[]]): Command {
  const pick = <T>(...choices: readonly [T, ...T[]]): T => choices[Math.floor(next() * choices.length)] ?? choices[0]
  const key = at + pick(...keys)
  const value = pick('', 'x', 'y')
  const onlyIf = pick<PutOptions['onlyIf']>(
    undefined,
    undefined,
    { kind: 'absent' },
    { kind: 'present' },
    { kind: 'value', value: pick('', 'x', 'y') },
  )
  const condition = onlyIf === undefined ? {} : { onlyIf }
  const name = `${key} ${JSON.stringify(value)} ${JSON.stringify(condition)}`
  return pick<Command>(
    { name: `put ${name}`, run: (kv) => outcomeOf(kv.put(key, value, condition)) },
    { name: `put ${name}`, run: (kv) => outcomeOf(kv.put(key, value, condition)) },
    { name: `delete ${name}`, run: (kv) => outcomeOf(kv.delete(key, condition)) },
    {
      name: `deletePrefix ${key}`,
      run: async (kv) => {
        const before = await kv.range(at)
        return (await kv.deletePrefix(key)) > before.revision ? 'written' : 'nothing'
      },
    },
  )
}

const outcomeOf = (promise: Promise<Result<Revision, Conflict>>): Promise<string> =>
  promise.then(
    (result) => (result.ok ? 'written' : 'conflict'),
    (error) => (isClusterError(error) ? error.code : String(error)),
  )

const withoutAge = (result: Result<Revision, Conflict>): unknown => {
  if (result.ok || result.error.found === undefined) return result
  const { createdRevision: _, ...found } = result.error.found
  return { ok: false, error: { ...result.error, found } }
}

const conflictAt = (key: Key, found: KvEntry | undefined) => ({ ok: false, error: { kind: 'conflict', key, found } })

const values = (events: readonly KvEvent[]): readonly (string | undefined)[] =>
  events.map((event) => (event.type === 'put' ? event.value : undefined))

async function put(kv: Kv, key: Key, value: string, options?: PutOptions): Promise<Revision> {
  const result = await kv.put(key, value, options)
  if (!result.ok) throw new Error(`put ${key} conflicts`)
  return result.value
}

const codeOf = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'no error',
    (error) => (isClusterError(error) ? error.code : String(error)),
  )

/** An open watch that returns events on demand, across batch boundaries. */
function watch(kv: Kv, prefix: Key, after: Revision) {
  const stopping = new AbortController()
  const batches = kv.watch(prefix, after, stopping.signal)[Symbol.asyncIterator]()
  const taken: KvEvent[] = []
  const run = async (): Promise<string> => {
    for (;;) {
      const batch = await batches.next()
      if (batch.done === true) return 'returned'
      taken.push(...batch.value)
    }
  }
  return {
    take: async (count: number): Promise<readonly KvEvent[]> => {
      while (taken.length < count) {
        const batch = await batches.next()
        if (batch.done === true) throw new Error(`the watch ended after ${taken.length} of ${count} events`)
        taken.push(...batch.value)
      }
      return taken.splice(0, count)
    },
    ended: (): Promise<string> => run().catch((error) => (isClusterError(error) ? error.code : String(error))),
    stop: async (): Promise<string> => {
      const ended = run()
      stopping.abort()
      return ended
    },
  }
}
