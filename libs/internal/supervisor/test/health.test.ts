/** Ports, the drain and `HealthCheck=exec` of units that run as plain processes. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { systemClock } from '@cluster/prelude'
import { loadableUnit } from '@cluster/unit-manager'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { readProcess } from '../src/service/process-table.ts'
import { createProcessWorld, type ProcessWorld } from './process-machine.ts'

let world: ProcessWorld
beforeAll(async () => {
  world = await createProcessWorld()
})
afterAll(() => world.close())

const unit = 'web.service'
const eventually = <T>(read: () => T | Promise<T>) => vi.waitFor(read, { timeout: 60_000, interval: 20 })

/** A machine on which web.service runs. Its own `ExecStop=` notes whether the main process was still alive. */
async function running(fleet: string, service = '') {
  const directory = await world.newDirectory()
  const units = await world.open(directory)
  const stop = `ExecStop=-/bin/sh -c 'kill -0 $$MAINPID && echo alive > stopped'`
  const text = `[Service]\nWorkingDirectory=${directory}\nExecStart=/bin/sleep 1000\n${stop}\n${service}\n[X-Fleet]\n${fleet}`
  await units.load(unit, loadableUnit(text))
  await units.reload()
  const permit = (ms: number) => {
    const stopAtMs = systemClock.monotonicMs() + ms
    return units.setFencingDeadline(unit, { stopAtMs, killAtMs: stopAtMs + 600_000 })
  }
  await permit(600_000)
  await units.start(unit)
  const reaches = (subState: string | RegExp) =>
    eventually(async () => {
      const runtime = (await units.list()).get(unit)
      expect(runtime?.subState).toMatch(subState)
      return runtime
    })
  const probe = (command: string, timeoutMs = 60_000) =>
    units.probeExec({ kind: 'exec', unit, command, timeoutMs }, new AbortController().signal)
  const read = (file: string) => readFile(join(directory, file), 'utf8')
  return { units, runtime: await reaches('running'), reaches, probe, permit, read }
}

it("a check runs with the unit's environment and ports, and fails with its last line", async () => {
  const { runtime, probe } = await running('Port=http:auto\nDrainSec=0', 'Environment=WHO=%n')
  expect(runtime?.startedAtMs).toBeGreaterThan(Date.UTC(2020))
  expect(await probe('test "$WHO" = web.service')).toBeUndefined()
  expect(await probe('echo first; printf "port $PORT_HTTP" >&2; exit 3')).toBe(
    `the check exited with status 3: port ${runtime?.ports?.['http']}`,
  )
})

it('a check leaves no process behind, whether it hangs or ends', async () => {
  const { probe, read } = await running('')
  expect(await probe('sleep 1000 & echo $! > ended')).toBeUndefined()
  expect(await probe('setsid sleep 1000 & echo $! > hung; trap "" TERM; wait', 1000)).toBe(
    'the check was killed after 1 s',
  )
  for (const file of ['ended', 'hung']) {
    const pid = Number(await read(file))
    await eventually(() => expect(readProcess(pid)).toBeUndefined())
  }
})

it("a stop drains, and then runs the unit's own ExecStop=", async () => {
  const { units, reaches, read } = await running('DrainSec=1', 'TimeoutStopSec=60')
  await units.stop(unit)
  await reaches('dead')
  expect(await read('stopped')).toBe('alive\n')
})

it('the process lives during the drain, which ends when it dies', async () => {
  const { units, runtime, reaches } = await running('DrainSec=1h')
  await units.stop(unit)
  expect(await reaches(/^stop$/)).toMatchObject({ activeState: 'deactivating', mainPid: runtime?.mainPid })
  process.kill(runtime?.mainPid ?? Number.NaN, 'SIGTERM')
  await reaches('dead')
})

it.each(['before', 'during'])('the end of the permit %s the drain stops the unit at once', async (when) => {
  const { units, reaches, permit, read } = await running('DrainSec=1h\nAtMostOne=true')
  if (when === 'during') {
    await units.stop(unit)
    await reaches(/^stop$/)
  }
  await permit(0)
  await reaches('dead')
  expect(await read('stopped')).toBe('alive\n')
})
