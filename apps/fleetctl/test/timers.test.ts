import { expect, it } from 'vitest'
import { formatLocalTime } from '../src/print/local-time.ts'
import { service } from './running-world.ts'
import { advance, createWorld, fleetctlIn, second } from './world.ts'

it('list-timers and status show the last run of a timer and its result', async () => {
  const world = await createWorld([])
  world.files.set('bill.service', service('[X-Fleet]', `MachineID=${second}`))
  world.files.set('bill.timer', '[Timer]\nOnCalendar=daily\nPersistent=true\n')
  world.files.set('unused.timer', '[Timer]\nOnCalendar=daily\n')
  for (const line of ['load bill', 'start bill.timer', 'submit unused.timer']) await fleetctlIn(world, line.split(' '))
  const list = async (...args: string[]) => (await fleetctlIn(world, ['list-timers', ...args])).stdout
  expect((await list()).replaceAll(/\t+/g, ' ')).toBe(
    'NEXT LAST RESULT MACHINE UNIT ACTIVATES\n- - - m2 bill.timer bill.service\n',
  )

  const { systemd } = world.cluster.machine(second)
  const lastMs = world.cluster.clock.nowMs()
  systemd.elapse('bill.timer')
  await advance(world)
  expect(await list('--output', 'plain', '--fields', 'result', 'bill')).toBe('running\n')
  systemd.crash('bill.service', { kind: 'exited', status: 7 })
  await advance(world)
  expect(JSON.parse(await list('--output', 'json', '--state', 'failed'))).toEqual([
    {
      unit: 'bill.timer',
      activates: 'bill.service',
      machine: second,
      next: null,
      last: new Date(lastMs).toISOString(),
      result: 'failed',
      reason: expect.stringContaining('7'),
    },
  ])
  const { stdout } = await fleetctlIn(world, ['status', 'bill.timer'])
  expect(stdout).toContain(`Last: ${formatLocalTime(lastMs)}\n     Result: failed (bill.service): `)
  expect(await fleetctlIn(world, ['list-timers', 'nightly'])).toMatchObject({
    exit: 1,
    stderr: expect.stringMatching(/No timer nightly/),
  })
})
