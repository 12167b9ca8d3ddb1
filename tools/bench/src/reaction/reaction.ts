/**
 * Claim: on three systemd machines with default settings, a unit is active 0.2 s after the request, and 5 s after the
 * loss of its machine. The times are systemd's own; the machines share the host's monotonic clock.
 */

import {
  activeAfterMs,
  bringUpCluster,
  fleetSocket,
  type Lab,
  labNames,
  monotonicMs,
  programs,
  takeDown,
  unixRequest,
  waitForFleet,
  waitForUnitMachine,
} from '@cluster/lab'
import { systemClock } from '@cluster/prelude/system'
import type { BenchContext } from '../bench.ts'
import { median } from '../statistics.ts'
import { table } from '../table.ts'

export const reactionBenchCases = ['start', 'loss'] as const

export type ReactionOptions = {
  readonly parts: readonly (typeof reactionBenchCases)[number][]
  readonly rounds: number
}

type Sample = readonly [what: string, ms: number]

const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n'
const timeoutMs = 60_000

export async function benchReaction({ parts, rounds }: ReactionOptions, { say }: BenchContext): Promise<string> {
  const names = labNames(process.env, 'bench')
  const progress = { step: () => undefined, done: say }
  const lab = await bringUpCluster(
    names,
    { machines: 3, programs, environment: process.env, ownerPid: process.pid },
    progress,
  )
  try {
    const samples = new Map<string, readonly number[]>()
    for (const part of parts) {
      for await (const [what, ms] of { start: starts, loss: losses }[part](lab, rounds)) {
        say(`${what}: ${ms.toFixed(0)} ms`)
        samples.set(what, [...(samples.get(what) ?? []), ms])
      }
    }
    const rows = Array.from(samples, ([what, all]) => [
      what,
      ...[median(all), Math.min(...all), Math.max(...all)].map((ms) => `${(ms / 1000).toFixed(2)} s`),
    ])
    const { storeProgram } = await lab.status()
    return `**${rounds} rounds, store: ${storeProgram}**\n\n${table(['until the unit is active, from', 'median', 'least', 'most'], rows)}`
  } finally {
    await takeDown(names, progress)
  }
}

/** Starts a unit with fleetctl, and returns the monotonic time of the call. */
async function fleetctlStart(lab: Lab, unit: string, text: string): Promise<number> {
  await lab.run('m1', ['sh', '-c', `cat > /tmp/${unit}`], { input: text })
  const askedMs = monotonicMs()
  await lab.run('m1', ['fleetctl', 'start', `/tmp/${unit}`], { timeoutMs })
  return askedMs
}

/** Times unit starts through the API and through fleetctl. Each start uses a new unit name. */
async function* starts(lab: Lab, rounds: number): AsyncGenerator<Sample> {
  const activeAfter = async (unit: string, askedMs: number): Promise<number> => {
    // Waits before polling, because polling three machines would take CPU time from the start.
    await systemClock.sleep(500)
    return activeAfterMs(lab, await waitForUnitMachine(lab, unit, { timeoutMs }), unit, askedMs)
  }
  const options = [{ section: 'Service', name: 'ExecStart', value: '/bin/sleep infinity' }]
  const request = {
    method: 'PUT',
    type: 'application/json',
    body: JSON.stringify({ options, desiredState: 'launched' }),
  }
  for (let round = 0; round < rounds; round++) {
    const [asked, typed] = [`asked${round}.service`, `typed${round}.service`]
    const askedMs = monotonicMs()
    await unixRequest(lab.pathInto('m1', fleetSocket), { ...request, path: `/fleet/v1/units/${asked}` })
    yield ['the request to the API', await activeAfter(asked, askedMs)]
    yield ['the call of `fleetctl start`', await activeAfter(typed, await fleetctlStart(lab, typed, sleeper))]
    await lab.run('m1', ['fleetctl', 'destroy', asked, typed], { timeoutMs })
  }
}

async function* losses(lab: Lab, rounds: number): AsyncGenerator<Sample> {
  await fleetctlStart(lab, 'plain.service', sleeper)
  await fleetctlStart(lab, 'only.service', `${sleeper}[X-Fleet]\nMachineOf=plain.service\nAtMostOne=true\n`)
  for (let round = 0; round < rounds; round++) {
    // An engine trusts an expiry only after it has run for one TTL. The delay varies, to spread the power cuts over the
    // heartbeat interval.
    await systemClock.sleep(5000 + (5000 * round) / rounds)
    const lost = await waitForUnitMachine(lab, 'plain.service', { timeoutMs })
    const cutMs = await lab.kill(lost)
    await systemClock.sleep(10_000)
    for (const [what, unit] of [
      ['a power cut', 'plain.service'],
      ['a power cut, with `AtMostOne=true`', 'only.service'],
    ] as const) {
      yield [what, await activeAfterMs(lab, await waitForUnitMachine(lab, unit, { timeoutMs }), unit, cutMs)]
    }
    await lab.boot(lost)
    await waitForFleet(lab)
  }
}
