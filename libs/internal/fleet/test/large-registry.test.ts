import { KvError } from '@cluster/kv'
import { createManualClock, createModelKv } from '@cluster/testing'
import { createFakeSystemd, startTestDaemon, testMachineId } from '@cluster/testing/internal'
import { createApiRequest, parseUnitOptions, sleepServiceText } from '@cluster/testing/support/api-cluster'
import { expect, it, onTestFinished } from 'vitest'
import { createKeyspace } from '../src/index.ts'

it('fleetd runs a unit although the registry is too large with its long values', async () => {
  const clock = createManualClock()
  const kv = createModelKv({ clock })
  const range = kv.range.bind(kv)
  kv.range = (key, signal, options) =>
    key === createKeyspace().prefix && options?.omitValuesAboveBytes === undefined
      ? Promise.reject(new KvError('kv/refused', 'too large'))
      : range(key, signal, options)
  const systemd = createFakeSystemd()
  const daemon = await startTestDaemon({ kv, clock, units: systemd.open(), machine: { id: testMachineId(0) } })
  onTestFinished(() => daemon.close())
  await clock.advance(10_000)
  const unit = { options: parseUnitOptions(sleepServiceText()), desiredState: 'launched' }
  await daemon.fleet.api(createApiRequest('PUT', '/fleet/v1/units/web.service', unit))
  await clock.advance(10_000)
  expect(systemd.upNames()).toEqual(['web.service'])
})
