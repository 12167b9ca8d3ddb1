import { createManualClock } from '@cluster/testing'
import { describe, expect, it } from 'vitest'
import type { CheckpointStorage } from './checkpoint.ts'
import type { SecretSetStorage } from './secret-set-storage.ts'
import { createSecretSets } from './secret-sets.ts'

type Values = ReadonlyMap<string, Uint8Array>

const valuesOf = (...names: string[]): Values => new Map(names.map((name) => [name, Buffer.from(`value of ${name}`)]))
const needs = { sha256: 'set', names: ['password', 'token'] }
const complete = valuesOf(...needs.names)
const { signal } = new AbortController()

type Start = {
  readonly found?: Values
  readonly grant?: Values
  readonly historyFile?: CheckpointStorage
  readonly clock?: ReturnType<typeof createManualClock>
}

/** The secret sets of a fleetd that starts with `found` in memory, and with `grant` in the store. */
function start({ found, grant, historyFile, clock = createManualClock() }: Start) {
  const stored = new Map<string, Values>(found && [[needs.sha256, found]])
  const faults = { isBusy: false }
  const storage: SecretSetStorage = {
    list: async () => [...stored.keys()],
    read: async (sha256) => stored.get(sha256) ?? new Map(),
    write: async (sha256, values) => void stored.set(sha256, values),
    async remove(sha256) {
      if (faults.isBusy) throw new Error('busy')
      stored.delete(sha256)
    },
  }
  const events = { agentFailed: () => undefined }
  const sets = createSecretSets({ storage, historyFile, openGrant: async () => grant, events, clock })
  const collectAll = async (): Promise<void> => {
    sets.collect(() => new Set())
    await clock.advance(1)
  }
  return { sets, stored, faults, clock, collectAll }
}

it('a set that the machine has needs no grant', async () => {
  const { sets, clock } = start({ found: complete })
  await Promise.all([expect(sets.install(needs, signal)).resolves.toBeUndefined(), clock.advance(20_000)])
})

it('a set that a crash has left incomplete is fetched again', async () => {
  const { sets, stored } = start({ found: valuesOf('password'), grant: complete })
  await sets.install(needs, signal)
  expect(stored.get(needs.sha256)).toEqual(complete)
})

it('a grant that lacks one of the values is refused', async () => {
  const { sets } = start({ grant: valuesOf('password') })
  await expect(sets.install(needs, signal)).rejects.toThrow('has not received the secret token')
})

it('an attempt waits ten seconds for its grant, so that three outlast an election', async () => {
  const { sets, clock } = start({})
  const errors: unknown[] = []
  sets.install(needs, signal).catch((error: unknown) => errors.push(error))
  await clock.advance(9900)
  expect(errors).toEqual([])
  await clock.advance(1200)
  expect(errors).toMatchObject([{ code: 'fleet/secret-withheld' }])
})

it('the set of a unit that has left while fleetd was down is removed', async () => {
  const { stored, collectAll } = start({ found: complete })
  await collectAll()
  await collectAll()
  expect(stored.size).toBe(0)
})

it('a removal that fails is repeated in the next round', async () => {
  const { sets, stored, faults, collectAll } = start({ grant: complete })
  await sets.install(needs, signal)
  faults.isBusy = true
  await collectAll()
  faults.isBusy = false
  await collectAll()
  expect(stored.size).toBe(0)
})

it('all values of a removed set stay masked when another set arrives', async () => {
  const { sets, collectAll } = start({ found: complete, grant: valuesOf('key') })
  await sets.install(needs, signal)
  await collectAll()
  await sets.install({ sha256: 'next', names: ['key'] }, signal)
  expect((await sets.masker('db.service'))('value of password, value of token')).toBe('[secret], [secret]')
})

it('a value is masked only for the units of its application, also after they have left', async () => {
  const { sets, collectAll } = start({ grant: complete })
  const users = [
    { unit: 'db.service', application: 'shop', sets: [needs.sha256] },
    { unit: 'sidekick.service', application: 'shop', sets: [] },
    { unit: 'blog.service', application: 'blog', sets: [] },
    { unit: 'single.service', application: undefined, sets: [] },
  ]
  sets.assign(users)
  await sets.install(needs, signal)
  sets.assign([])
  await collectAll()
  const shown = await Promise.all(users.map(async ({ unit }) => (await sets.masker(unit))('value of token')))
  expect(shown).toEqual(['[secret]', '[secret]', 'value of token', 'value of token'])
})

it('the set of a task is masked in its failure, also if the set belongs to other units here', async () => {
  const { sets } = start({ grant: complete })
  sets.assign([{ unit: 'db.service', application: 'shop', sets: [needs.sha256] }])
  await sets.install(needs, signal)
  expect((await sets.masker('open-fleet-backup-db.service', needs.sha256))('value of token')).toBe('[secret]')
})

it('the login for a pull is masked in its errors, and leaves the machine also if the pull fails', async () => {
  const { sets, stored } = start({})
  const pull = sets.withLogin('registry-login.example.org', Buffer.from('ann:hunter22'), async (_, mask) => {
    throw new Error(mask(`${stored.size > 0}: refused ${btoa('ann:hunter22')}`))
  })
  await expect(pull).rejects.toThrow('true: refused [secret]')
  expect(stored.size).toBe(0)
})

describe('after a restart of fleetd', () => {
  /** A fleetd that has given `db.service` its set, and the function that starts the next fleetd a minute later. */
  async function startWithUnit() {
    const texts: string[] = []
    const historyFile = { read: async () => texts.at(-1), write: async (text: string) => void texts.push(text) }
    const first = start({ grant: complete, historyFile })
    const { clock, sets } = first
    const startedMs = clock.nowMs()
    const assign = () => sets.assign([{ unit: 'db.service', application: 'shop', sets: [needs.sha256] }])
    assign()
    await sets.install(needs, signal)
    const restart = async (given: Start = {}) => {
      await clock.advance(60_000)
      return start({ ...given, historyFile, clock }).sets
    }
    return { ...first, texts, startedMs, assign, restart }
  }

  it('the lines of a unit that has left count as unmasked up to its end, and no others', async () => {
    const { sets, collectAll, restart, startedMs, texts } = await startWithUnit()
    await collectAll()
    expect(await sets.unmaskedUntilMs('db.service')).toBe(startedMs)
    const next = await restart()
    expect(await next.unmaskedUntilMs('db.service')).toBe(startedMs + 10_000)
    expect(await next.unmaskedUntilMs('blog.service')).toBe(startedMs)
    expect(texts.join()).not.toContain('value of')
  })

  it('the lines of a set that a reboot has taken count as unmasked until it is granted again', async () => {
    const { restart, startedMs } = await startWithUnit()
    const next = await restart({ grant: complete })
    expect(await next.unmaskedUntilMs('db.service')).toBe(startedMs + 60_000)
    next.assign([{ unit: 'other.service', application: 'shop', sets: [needs.sha256] }])
    await next.install(needs, signal)
    expect(await next.unmaskedUntilMs('db.service')).toBe(startedMs)
    expect((await next.masker('db.service'))('value of token')).toBe('[secret]')
  })

  it('all earlier lines count as unmasked if the history is damaged', async () => {
    const { restart, startedMs, texts } = await startWithUnit()
    texts.push('{')
    expect(await (await restart()).unmaskedUntilMs('blog.service')).toBe(startedMs + 60_000)
  })

  it('all earlier lines count as unmasked if the history is missing', async () => {
    const { restart, startedMs, texts } = await startWithUnit()
    texts.length = 0
    expect(await (await restart()).unmaskedUntilMs('blog.service')).toBe(startedMs + 60_000)
  })

  it('the history is not written while nothing changes', async () => {
    const { assign, restart, texts, clock } = await startWithUnit()
    const count = texts.length
    assign()
    ;(await restart({ found: complete })).assign([])
    await clock.advance(1)
    expect(texts).toHaveLength(count)
  })
})
