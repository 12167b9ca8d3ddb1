import { type Logger, silentLogger, silentMeter } from '@cluster/prelude'
import { createManualClock, createModelKv } from '@cluster/testing'
import { expect, it } from 'vitest'
import { renderFlannelConfig, runOverlay, seedFlannelConfig } from './overlay.ts'

const options = { overlay: 'vxlan', overlayNetwork: '10.5.0.0/16' } as const
const key = '/coreos.com/network/config'

it('writes the configuration of a new network, and leaves one that is there', async () => {
  const kv = createModelKv({ clock: createManualClock() })
  const { signal } = new AbortController()
  await seedFlannelConfig(options, kv, silentLogger, signal)
  expect((await kv.get(key))?.value).toBe(renderFlannelConfig(options))
  const said: string[] = []
  const log = { ...silentLogger, info: (message: string) => said.push(message) }
  await seedFlannelConfig({ ...options, overlay: 'host-gw' }, kv, log, signal)
  expect((await kv.get(key))?.value).toBe('{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan"}}')
  expect(said).toEqual(['the store already has a network configuration; the options are not used'])
})

it.each([
  ['whatever it is', undefined, ['the overlay failed', expect.stringContaining('Maximum call stack')]],
  ['nor does IPv6', true, [expect.stringContaining('needs IPv4'), undefined]],
] as const)('no error of the overlay ends fleetd, %s', async (_, overlayNeedsIpv4, logged) => {
  const stop = new AbortController()
  const put = () => Promise.reject(new RangeError('Maximum call stack size exceeded'))
  const kv = Object.assign(createModelKv({ clock: createManualClock() }), { put })
  const said: unknown[] = []
  const log: Logger = {
    ...silentLogger,
    error: (message, fields) => {
      said.push([message, fields?.['error']])
      stop.abort()
    },
  }
  const address = () => ({ overlayIface: undefined, overlayIp: undefined, overlayNeedsIpv4 })
  const around = { kv, address, storeAddresses: () => [], programFolder: '', log, meter: silentMeter }
  await runOverlay({ ...options, overlayIpMasq: true, overlayAllowFrom: [] }, around, stop.signal)
  expect(said).toEqual([logged])
})
