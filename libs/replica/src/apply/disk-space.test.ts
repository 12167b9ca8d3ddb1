import type { Logger } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { createDiskSpaceCheck } from './disk-space.ts'

it('tells of a full disk once, and once that it has room again, while writes are asked for', () => {
  const told: string[] = []
  const nothing = (): void => undefined
  const log: Logger = {
    debug: nothing,
    warn: nothing,
    info: (message) => void told.push(message),
    error: (message) => void told.push(message),
  }
  let [room, isServing] = [false, false]
  const hasRoom = createDiskSpaceCheck({ hasRoom: () => room, isServing: () => isServing, log, directory: '/data' })
  expect([hasRoom(), told]).toEqual([false, []])
  isServing = true
  expect([hasRoom(), hasRoom(), told.length]).toEqual([false, false, 1])
  room = true
  expect([hasRoom(), hasRoom(), told.length]).toEqual([true, true, 2])
})
