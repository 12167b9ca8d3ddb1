/** A failure that cannot heal ends an update without waiting for `ReadyTimeoutSec=`. */
import { SystemdError } from '@cluster/unit-manager'
import { describe, expect, it, vi } from 'vitest'
import { createWorld, service, type World } from './rollout-world.ts'

const app = (version: string, lines: readonly string[], fleet: readonly string[]) =>
  service('app.service', version, ['ReadyTimeoutSec=1h', 'MinReadySec=1', ...fleet], lines)

/** A cluster whose unit manager refuses `RootDirectory=`, as the supervisor does. */
async function createRefusingWorld(): Promise<World> {
  const world = await createWorld({ machines: 1 })
  const [machine = expect.unreachable()] = world.machines
  const { open } = machine.systemd
  vi.spyOn(machine.systemd, 'open').mockImplementation(() => {
    const manager = open()
    const refusal = new SystemdError('systemd/refused', 'RootDirectory= is not supported', { unsupported: {} })
    return {
      ...manager,
      load: (name, unit) => (unit.text.includes('RootDirectory=') ? Promise.reject(refusal) : manager.load(name, unit)),
    }
  })
  await machine.stop()
  await machine.start()
  return world
}

/** Applies a revision, and returns the application as it is 30 virtual seconds later. */
async function applyFor30Seconds(world: World, group: ReturnType<typeof app>) {
  await world.commit([group])
  await world.clock.advance(30_000)
  const { state, revisions = [] } = (await world.application()) ?? {}
  return { state, failure: revisions.at(-1)?.failure?.reason }
}

describe.each([
  ['a scheduled unit', []],
  ['a global unit', ['Global=true']],
])('%s', (_, fleet) => {
  describe.each([
    ['a key that the unit manager refuses', ['RootDirectory=/srv'], 'is not supported'],
    ['a bad setting', ['ExecStart=/bin/second'], 'refuses the unit file'],
    ['an [Install] section without a target', ['[Install]', 'X-Note=1'], '[Install]'],
  ])('with %s', (_what, lines, words) => {
    const failure = { detail: expect.stringContaining(words) }

    it('halts a first revision at once', async () => {
      await using world = await createRefusingWorld()
      expect(await applyFor30Seconds(world, app('v1', lines, fleet))).toMatchObject({ state: 'halted', failure })
    })

    it('is rolled back at once, and the next revision is not blamed for it', async () => {
      await using world = await createRefusingWorld()
      await world.apply([app('v1', [], fleet)])
      expect(await applyFor30Seconds(world, app('v2', lines, fleet))).toMatchObject({ state: 'rolled-back', failure })
      expect(world.running()).toEqual(['app=v1'])
      expect(await world.apply([app('v3', [], fleet)])).toBe('done')
    })
  })
})

it('a refusal that may end does not fail the update', async () => {
  await using world = await createWorld({ machines: 1 })
  const [{ systemd } = expect.unreachable()] = world.machines
  systemd.refuseLoad('app.service')
  expect(await applyFor30Seconds(world, app('v1', [], []))).toEqual({ state: 'rolling', failure: undefined })
  systemd.allow('app.service')
  expect(await world.outcome()).toBe('done')
})

it('a refused job halts a first revision at once, although only its timer would start it', async () => {
  await using world = await createRefusingWorld()
  const job = { ...app('v1', ['Type=oneshot', 'RootDirectory=/srv'], []), targetState: 'loaded' } as const
  const text = '[Timer]\nOnCalendar=daily\n[X-Fleet]\nReadyTimeoutSec=1h\n'
  await world.commit([job, { name: 'app.timer', text, targetState: 'launched', source: 'app.timer' }])
  await world.clock.advance(30_000)
  expect(await world.application()).toMatchObject({
    state: 'halted',
    revisions: [{ failure: { unit: 'app.service' } }],
  })
})
