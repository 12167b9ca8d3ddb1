import { silentLogger, silentMeter } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import { createFlannelEvents } from './events.ts'

it.each([
  ['v2', 'etcdctl set /n/config '],
  ['v3', 'etcdctl put /n/config '],
] as const)('how to write a missing configuration is said for a store with the %s API', (api, line) => {
  const said: unknown[] = []
  const log = { ...silentLogger, warn: (_: string, fields: unknown) => said.push(fields) }
  const events = createFlannelEvents(log, silentMeter, '', createManualClock(), { storeApi: () => api })
  events.configProblem({ key: '/n/config', problem: 'the key does not exist' })
  expect(said).toMatchObject([{ hint: expect.stringContaining(line) }])
})

it('logs an event in the wording that the program supplies, with its fields', () => {
  const lines: unknown[] = []
  const log = { ...silentLogger, info: (...line: unknown[]) => void lines.push(line) }
  const messages = { leaseRenews: () => 'Waiting to renew lease' }
  const events = createFlannelEvents(log, silentMeter, '', createManualClock(), { messages })
  events.leaseRenews({ subnet: '10.5.34.0/24' })
  events.ready({ peers: 0 })
  expect(lines).toEqual([
    ['Waiting to renew lease', { subnet: '10.5.34.0/24' }],
    ['overlay ready', { peers: 0 }],
  ])
})
