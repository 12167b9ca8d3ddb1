/** What the programs of the playground use: a share of what they have reserved, which swings with time. */

import type { FakeSystemd } from '@cluster/testing/internal'
import { readFleetSettings, readOptionsOrEmpty } from '@cluster/unit-file/internal'
import type { MachineUsage, UnitUsage } from '@cluster/unit-manager'

const mebibyte = 2 ** 20

/** The counters of a machine. They are a function of the time, so they cost nothing until they are read. */
export function simulateUsage(systemd: FakeSystemd, nowMs: number): MachineUsage {
  const services = systemd.upNames().filter((name) => name.endsWith('.service'))
  const units = services.map((name) => simulateUnit(systemd, name, nowMs))
  const sum = (counter: 'cpuSeconds' | 'memoryBytes'): number =>
    units.reduce((total, unit) => total + (unit[counter] ?? 0), 0)
  return { cpuSeconds: sum('cpuSeconds') + nowMs / 50_000, memoryBytes: sum('memoryBytes') + 310 * mebibyte, units }
}

function simulateUnit(systemd: FakeSystemd, name: string, nowMs: number): UnitUsage {
  const { startedAtMs = nowMs, restarts = 0 } = systemd.runtimeOf(name) ?? {}
  const options = readOptionsOrEmpty(systemd.startedTextOf(name) ?? '')
  const { cpu = 10, memory = 96 * mebibyte } = readFleetSettings(name, options).needs ?? {}
  const seed = [...name].reduce((hash, character) => (hash * 31 + character.charCodeAt(0)) % 97, 0)
  const [seconds, share] = [(nowMs - startedAtMs) / 1000, 0.3 + seed / 250]
  /** The integral of a wave, which never exceeds its mean, so that the counter only grows. */
  const wave = (period: number): number => 0.25 * period * (Math.sin(seconds / period + seed) - Math.sin(seed))
  return {
    name,
    cpuSeconds: (cpu / 100) * share * (seconds + wave(6) + wave(1.3)),
    memoryBytes: Math.round(memory * share * (1 + 0.1 * Math.sin(seconds / 9 + seed))),
    restarts,
    wasOutOfMemory: false,
  }
}
