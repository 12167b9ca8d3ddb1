import { expect, it } from 'vitest'
import { daysWithLeaderFaults, type Operation, scheduleOperations } from './schedule.ts'

const operationsPerDay = 15
const seeds = Array.from({ length: 50 }, (_, index) => index + 1)

function weekOf(seed: number): readonly (readonly Operation[])[] {
  const schedule = scheduleOperations(seed)
  return Array.from({ length: 7 }, () => Array.from({ length: operationsPerDay }, () => schedule.next().value))
}

const targetsDown = (operations: readonly Operation[]) =>
  new Set(operations.flatMap((one) => (one.kind === 'reboot' || one.kind === 'power-cut' ? [one.target] : [])))

it('one seed gives one order, and other seeds and other days give others', () => {
  expect(weekOf(7)).toEqual(weekOf(7))
  const orders = seeds.flatMap(weekOf).map((day) => day.map(({ kind }) => kind).join())
  expect(new Set(orders).size).toBe(orders.length)
})

it('each day has every kind, a short and a long power cut, takes the database down, and ends with a night', () => {
  for (const day of seeds.flatMap(weekOf)) {
    expect(new Set(day.map(({ kind }) => kind)).size).toBe(13)
    expect(day.at(-1)).toEqual({ kind: 'night' })
    expect(day.flatMap((one) => (one.kind === 'power-cut' ? [one.offSeconds] : [])).sort()).toEqual([2, 40])
    expect(targetsDown(day)).toContain('database')
  }
})

it('the leader goes down in the first days, and m1 and m5 never after them', () => {
  const weeks = seeds.map(weekOf)
  for (const day of weeks.flatMap((week) => week.slice(0, daysWithLeaderFaults)))
    expect(targetsDown(day)).toEqual(new Set(['database', 'leader']))
  const later = weeks.flatMap((week) => week.slice(daysWithLeaderFaults).flat())
  expect(targetsDown(later)).toEqual(new Set(['database', 'm2', 'm3', 'm4']))
})
