import { unitManagerContract } from '@cluster/testing/contracts/unit-manager'
import { afterAll, beforeAll, describe, it } from 'vitest'
import { createProcessWorld, type ProcessWorld } from './process-machine.ts'

let world: ProcessWorld

beforeAll(async () => {
  world = await createProcessWorld()
})

afterAll(() => world.close())

unitManagerContract({
  name: 'processes',
  machine: () => {
    const directory = world.newDirectory()
    return async () => world.open(await directory)
  },
  runner: { describe, it },
})
