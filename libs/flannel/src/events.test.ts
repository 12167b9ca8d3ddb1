import { silentLogger, silentMeter } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import { createEvents } from './events.ts'

it.each([
  ['v2', 'etcdctl set /n/config '],
  ['v3', 'etcdctl put /n/config '],
] as const)('how to write a missing configuration is said for a store with the %s API', (api, line) => {
  const said: unknown[] = []
  const log = { ...silentLogger, warn: (_: string, fields: unknown) => said.push(fields) }
  const events = createEvents(log, silentMeter, '', createManualClock(), () => api)
  events.configProblem({ key: '/n/config', problem: 'the key does not exist' })
  expect(said).toMatchObject([{ hint: expect.stringContaining(line) }])
})
