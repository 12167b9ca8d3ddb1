/** Where a large cluster runs: in virtual time on the model of a store, or in real time on kvd. */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { kvdCommand, startServer } from '@cluster/conformance/server-process'
import type { Kv } from '@cluster/kv'
import { connectEtcd2 } from '@cluster/kv-client'
import { systemClock } from '@cluster/prelude/system'
import { createManualClock, createModelKv } from '@cluster/testing'
import type { BenchContext } from '../bench.ts'
import { bootGroup, type GroupStatus, type MachineGroup, type MachineGroupOptions } from './machines.ts'

export type Testbed = AsyncDisposable & {
  /** A store client, usable until `cutPower` is called. */
  readonly kv: Kv
  /** The highest rate of unit starts. It limits how fast units are submitted and how fast machines reboot. */
  readonly startsPerSecondMax: number
  readonly nowMs: () => number
  readonly pass: (ms: number) => Promise<void>
  readonly boot: (name: string, plan: MachineGroupOptions) => MachineGroup
  /** Ends all machines and the store, and brings the store back. */
  readonly cutPower: () => Promise<void>
  /** The PIDs to measure, by their label in the report. */
  readonly processes: () => ReadonlyMap<string, number>
}

export function openVirtualTestbed(): Testbed {
  const clock = createManualClock()
  const kv = createModelKv({ clock })
  const groups: MachineGroup[] = []
  const cutPower = async (): Promise<void> => {
    await Promise.all(groups.splice(0).map((group) => group.powerOff(Number.POSITIVE_INFINITY)))
    await clock.advance(600_000)
  }
  return {
    kv,
    startsPerSecondMax: Number.POSITIVE_INFINITY,
    nowMs: clock.monotonicMs,
    async pass(ms) {
      for (let passedMs = 0; passedMs < ms; passedMs += 50) {
        await clock.advance(50)
        // Long tasks yield with `setImmediate`, which the manual clock does not drive.
        for (let turn = 0; turn < 100; turn++) await setImmediate()
      }
    },
    boot(_name, plan) {
      const group = bootGroup(plan, () => kv.connect(), clock)
      groups.push(group)
      return group
    },
    cutPower,
    processes: () => new Map([['everything', process.pid]]),
    [Symbol.asyncDispose]: cutPower,
  }
}

export async function openRealTestbed({ root, folder: parent }: BenchContext): Promise<Testbed> {
  const folder = mkdtempSync(join(parent, 'bench-scale-'))
  const command = kvdCommand(root)
  let server = await startServer({ command, folder })
  const kv = connectEtcd2({ endpoints: [server.clientUrl], requestTimeoutMs: 60_000 })
  const children = new Map<string, ChildProcess>()
  const killAll = async (): Promise<void> => {
    for (const child of children.values()) child.kill('SIGKILL')
    children.clear()
    await server.stop('SIGKILL')
  }
  return {
    kv,
    // One CPU does the work of all machines. A higher rate would delay their heartbeats too much.
    startsPerSecondMax: 50,
    nowMs: systemClock.monotonicMs,
    pass: systemClock.sleep,
    boot(name, plan) {
      const child = fork(join(root, 'tools/bench/dist/scale-group.js'), [server.clientUrl, JSON.stringify(plan)])
      children.set(name, child)
      const ended = new AbortController()
      child.once('exit', () => ended.abort(new Error(`the process of ${name} has ended`)))
      const ask = async (powerOff: number): Promise<GroupStatus> => {
        child.send(powerOff)
        return (await once(child, 'message', { signal: ended.signal }))[0]
      }
      return { census: () => ask(0), powerOff: async (count) => void (await ask(count)) }
    },
    async cutPower() {
      await killAll()
      await systemClock.sleep(15_000)
      server = await startServer({ command, folder, cluster: { peerUrls: [server.peerUrl], at: 0 } })
    },
    processes: () =>
      new Map([['kvd', server.pid], ...Array.from(children, ([name, { pid = 0 }]) => [name, pid] as const)]),
    async [Symbol.asyncDispose]() {
      await kv[Symbol.asyncDispose]()
      await killAll()
      rmSync(folder, { recursive: true, force: true })
    },
  }
}
