import { unitManagerContract } from '@cluster/testing/contracts/unit-manager'
import { afterAll, beforeAll, describe, it } from 'vitest'
import { createProcessWorld, type ProcessWorld } from './process-machine.ts'

let world: ProcessWorld
let directory: string

beforeAll(async () => {
  world = await createProcessWorld()
  directory = await world.newDirectory()
})

afterAll(() => world.close())

unitManagerContract({
  name: 'processes',
  // Each case has its own unit names and unloads them, so one supervisor serves all.
  machine: () => () => world.open(directory),
  runner: { describe, it },
})
