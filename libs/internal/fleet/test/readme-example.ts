import { createFleet, createKeyspace, createRegistry } from '@cluster/fleet'
import { seededRandom, silentLogger, silentMeter } from '@cluster/prelude'
import { createManualClock, createModelKv } from '@cluster/testing'
import { createFakeSystemd } from '@cluster/testing/internal'
import { hashOptions, renderOptions } from '@cluster/unit-file/internal'

// Two machines over one store, in one process and in virtual time.
const clock = createManualClock()
const kv = createModelKv({ clock })
const stop = new AbortController()
const machines = ['a'.repeat(32), 'b'.repeat(32)].map((id) => ({ id, systemd: createFakeSystemd() }))
const running = []
for (const { id, systemd } of machines) {
  const machine = { id, bootId: '1', publicIp: '', metadata: {} }
  const ports = { kv, units: systemd.open(), clock, random: seededRandom(1), log: silentLogger, meter: silentMeter }
  const fleet = await createFleet({ machine, version: '1.0.0', ...ports })
  running.push(fleet.run(stop.signal))
}
await clock.advance(100)

// Which of them runs a unit, and which a global one?
const service = [{ section: 'Service', name: 'ExecStart', value: '/bin/sleep infinity' }]
const global = [...service, { section: 'X-Fleet', name: 'Global', value: 'true' }]
const registry = createRegistry(kv, createKeyspace())
for (const { name, options } of [
  { name: 'hello.service', options: service },
  { name: 'everywhere.service', options: global },
]) {
  await registry.api.createUnit({ name, hash: hashOptions(options), text: renderOptions(options) }, 'launched')
}
await clock.advance(100)
for (const { id, systemd } of machines) console.log(id.slice(0, 4), 'runs', systemd.upNames().join(' and '))

stop.abort()
await clock.advance(10_000)
await Promise.all(running)
