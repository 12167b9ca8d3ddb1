/** The views of capacity, names, secrets, reboots and rebalancing, on the playground. */

import { type Action, openSession, type QueryOf, type ValueOf, type ViewName } from '@cluster/cluster-view'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { Control, Script } from '../src/playground/model/controls.ts'
import { createPlayground } from '../src/playground/model/playground.ts'

async function open(script: Script = { scene: 'shop' }) {
  const playground = await createPlayground(script)
  const session = openSession({ fleet: playground.fleet, clock: playground.clock })
  onTestFinished(async () => {
    await Promise.all([session.close(), playground.close()])
  })
  const control = async (each: Control) => expect(await playground.control(each)).toMatchObject({ isDone: true })
  /** Follows a view. The result gives its latest value after some virtual time. */
  function follow<Name extends ViewName>(name: Name, query: QueryOf<Name>) {
    let latest: { readonly value: ValueOf<Name> } | { readonly error: readonly string[] } | undefined
    const stop = session.subscribe(name, query, (update) => {
      latest = update
    })
    // A view's code is loaded in real time. Virtual time stands still meanwhile, or the disk would decide what a test sees.
    const loaded = vi.dynamicImportSettled()
    const after = async (ms: number): Promise<ValueOf<Name>> => {
      await loaded
      do await control({ kind: 'wait', ms })
      while (latest === undefined)
      if ('error' in latest) throw new Error(latest.error.join('\n'))
      return latest.value
    }
    return Object.assign(after, { stop })
  }
  function read<Name extends ViewName>(name: Name, query: QueryOf<Name>, ms = 1000): Promise<ValueOf<Name>> {
    const after = follow(name, query)
    return after(ms).finally(after.stop)
  }
  const machine = async (name: string) => {
    const value = await read('machine', { machine: name })
    return value.kind === 'found' ? value : expect.unreachable(value.message)
  }
  async function act(action: Action | undefined): Promise<void> {
    expect(action && (await session.act(action))).toEqual({ kind: 'accepted' })
  }
  return { playground, control, follow, read, machine, act }
}

it('shows what the units of a machine reserve, and how much each machine is short for a unit', async () => {
  const { playground, read, machine } = await open()
  const { capacity, units } = await machine('fra-a1')
  expect(units.find(({ name }) => name.startsWith('postgres@'))?.needs).toBe('8G · 4 cores')
  expect(capacity.gauges.map(({ text }) => text)).toEqual([
    expect.stringMatching(/G of 14.4G$/),
    expect.stringMatching(/ of 8 cores$/),
  ])
  const { list } = await read('machines', { sort: '-memory', window: { start: 0, end: 9, isHeld: false } })
  const shares = list.rows.map(({ row }) => row?.gauges[0]?.share ?? 0)
  expect(shares).toEqual(shares.toSorted((one, other) => other - one))
  // The preview of a rebalance leaves out the GPUs, which no move affects.
  const gaugeCounts = (rows: readonly ({ readonly gauges: readonly unknown[] } | undefined)[]) =>
    new Set(rows.map((row) => row?.gauges.length))
  expect(gaugeCounts(list.rows.map(({ row }) => row))).toEqual(new Set([2, 3]))
  expect(gaugeCounts((await read('rebalance', { maxMoves: 1 })).machines)).toEqual(new Set([2]))

  const text = '[Service]\nExecStart=/bin/true\n[X-Fleet]\nMemory=7G\n'
  await playground.fleet.putUnit('big.service', { text, targetState: 'launched' })
  const [group] = (await read('unitWhy', { name: 'big.service' }, 3000)).groups
  expect(group).toMatchObject({ count: 9, line: { text: 'Memory=7G' } })
  expect(group?.machines[0]?.note).toMatch(/^[\d.]+[MG] short$/)
})

it('lists names with their instances, puts one without a ready instance first, and says when it cannot read them', async () => {
  const { playground, control, follow, read } = await open()
  const names = follow('names', {})
  expect(await names(1000)).toMatchObject({ headline: 'All 3 names have ready instances' })
  const [api] = (await read('names', { q: 'app:shop -web' })).names
  expect(api).toMatchObject({
    name: 'api.cluster.internal',
    status: { word: '4 of 4 ready' },
    services: ['_http._tcp'],
  })
  expect(api?.instances[0]).toMatchObject({ text: 'api@1', endpoints: expect.stringMatching(/^10\.0\.0\.\d+:8080$/) })

  await playground.fleet.setTargetState('prometheus.service', 'loaded')
  const after = await names(15_000)
  expect(after.headline).toBe('prometheus.cluster.internal has no ready instance')
  expect(after.names[0]).toMatchObject({ name: 'prometheus.cluster.internal', status: { tone: 'failed' } })
  await control({ kind: 'stop-store' })
  await expect(names(15_000)).rejects.toThrow('This cannot be read while the store is unavailable.')
})

it('lists secrets with their units and machines for a viewer, and never a value', async () => {
  const { playground, read } = await open({ scene: 'shop', user: 'support' })
  const all = await read('secrets', {})
  expect(all.secrets.map(({ name }) => name)).toEqual(['admin-password', 'db-password', 'payment-token', 'session-key'])
  expect(JSON.stringify(all)).not.toMatch(/value of|dmFsdWUgb2Yg/)
  const [secret, ...others] = (await read('secrets', { application: 'monitoring' })).secrets
  expect(others).toEqual([])
  expect(secret).toMatchObject({
    version: 1,
    change: expect.stringMatching(/ago by ann$/),
    units: { items: [{ text: 'grafana' }] },
    machines: { items: [{ text: playground.running().get('grafana.service')?.[0] }] },
  })
  expect((await (await open({ scene: 'empty' })).read('secrets', {})).guide?.command).toBe('fleetctl secret init')
})

it('previews a reboot, follows it through its stages, and calls it done only after the new boot', async () => {
  const { read, follow, machine, act } = await open()
  const { actions, units } = await machine('fra-b1')
  const preview = await read('actionPreview', actions.reboot ?? expect.unreachable())
  expect(preview).toMatchObject({ command: 'fleetctl reboot fra-b1', needsConfirmation: true })
  const down = units.filter(({ name }) => /^(pgbouncer|postgres)@/.test(name)).map(({ name }) => name)
  expect(preview.effects.map(({ text }) => text)).toContain(`Down while their machine reboots: ${down.join(', ')}.`)

  // All views are followed from the start, so that their values are of one moment. The machine is back within seconds.
  const name = units.find((each) => each.name.startsWith('postgres@'))?.name ?? ''
  const [reboots, overview, activity, unitWhy, unitRemedies] = [
    follow('reboots', undefined),
    follow('overview', { limit: 30 }),
    follow('activity', undefined),
    follow('unitWhy', { name }),
    follow('unitRemedies', { name }),
  ]
  await act(actions.reboot)
  const stages = new Set<string | undefined>()
  while ((await activity(500)).at(-1)?.word === 'Requested') {
    const [row] = (await reboots(0)).rows
    stages.add(row?.status.word)
    if (row?.status.word !== 'Rebooting') continue
    const why = JSON.stringify([await unitWhy(0), await unitRemedies(0)])
    expect(why).toContain('The machine is rebooting')
    expect(why).not.toMatch(/Uncordon fra-b1|is gone|is down|Bring back/)
    const rows = (await overview(0)).rows.filter(({ subject }) => /fra-b1|[\da-f]{32}/.test(subject))
    expect(rows).toMatchObject([{ tone: 'progress', next: { to: { screen: 'reboots' } } }])
  }
  expect([...stages]).toEqual(expect.arrayContaining(['Rebooting', 'Settling']))
  expect((await activity(0)).at(-1)).toMatchObject({ title: 'Reboot fra-b1', word: 'Done' })
  expect((await reboots(1000)).headline).toBe('The reboot queue is empty')
})

it('reports a machine that does not return from its reboot, and a cancellation frees the slot', async () => {
  // Half an hour must pass, so there are no units to simulate, and the other machines join afterwards.
  const { control, follow, read, machine, act } = await open({ scene: 'empty' })
  async function addAndReboot(...names: readonly string[]): Promise<void> {
    const machines: string[] = []
    for (const name of names) {
      await control({ kind: 'add-machine', name, metadata: {} })
      machines.push((await machine(name)).id)
    }
    await act({ kind: 'reboot', machines })
  }
  await addAndReboot('fra-c3')
  const reboots = follow('reboots', undefined)
  while ((await reboots(1000)).rows[0]?.status.word !== 'Rebooting');
  await control({ kind: 'power-off', machines: ['fra-c3'] })
  for (let minute = 0; minute < 30; minute++) await reboots(60_000)
  await addAndReboot('fra-c2', 'fra-c1')
  const { headline, problems, rows } = await reboots(60_000)
  expect(headline).toBe('The reboot of fra-c3 is stuck')
  expect(problems).toMatchObject([{ command: 'fleetctl reboot --cancel fra-c3' }])
  expect(rows[1]).toMatchObject({ label: 'fra-c2', text: expect.stringContaining('fra-c3') })
  const cancel = rows[0]?.cancel ?? expect.unreachable()
  expect((await read('actionPreview', cancel)).effects).toMatchObject([{ tone: 'waiting' }])
  await act(cancel)
  expect((await reboots(3000)).rows.map(({ label }) => label)).toEqual(['fra-c2', 'fra-c1'])
  const again = await read('actionPreview', { kind: 'reboot', machines: [rows[0]?.machineId ?? ''] })
  expect(again.problem).toBe('fra-c3 is down: start it')
})

it('previews a rebalance with the loads that the machines have after it', async () => {
  const { control, read, follow, act } = await open({ scene: 'empty' })
  const service = (...fleet: readonly string[]) =>
    ['[Service]', 'ExecStart=/bin/true', '[X-Fleet]', 'MinReadySec=1', ...fleet, ''].join('\n')
  const files = {
    'worker@.service': service('Replicas=4', 'Memory=2G', 'CPU=50%'),
    'proxy@.service': service('MachineOf=worker@%i.service', 'Memory=256M', 'CPU=10%'),
    'metrics.service': service('Global=true', 'Memory=64M', 'CPU=5%'),
  }
  await control({ kind: 'add-files', files })
  await control({ kind: 'wait', ms: 10_000 })
  await control({ kind: 'add-machine', name: 'fra-a4', metadata: { zone: 'a', disk: 'ssd' } })
  const [rebalance, activity] = [follow('rebalance', { maxMoves: 3 }), follow('activity', undefined)]
  const plan = await rebalance(8000)
  expect(plan.moves.items.map(({ toLabel }) => toLabel)).toContain('fra-a4')
  await act(plan.action)
  expect(await rebalance(500)).toMatchObject({
    headline: expect.stringMatching(/under way/),
    action: { kind: 'cancel-rebalance' },
  })
  rebalance.stop()
  while ((await activity(2000)).at(-1)?.word === 'Requested');
  expect((await activity(0)).at(-1)).toMatchObject({ word: 'Done' })
  await control({ kind: 'wait', ms: 30_000 })
  const { list } = await read('machines', { window: { start: 0, end: 10, isHeld: false } })
  expect(list.rows.map(({ row }) => row?.gauges.map(({ text }) => text))).toEqual(
    plan.machines.map(({ gauges }) => gauges.map(({ text }) => text.replace(/.* → /, ''))),
  )
  expect((await read('actionPreview', plan.action ?? expect.unreachable())).problem).toMatch(/is no longer on/)
})
