/** A cluster of real daemons whose virtual clock can follow real time. */
import type { FleetClient } from '@cluster/fleet-api/browser'
import type { Clock } from '@cluster/prelude'
import { buildShop } from './shop.ts'
import { createWorld, type World } from './world.ts'

const scenes = {
  shop: buildShop,
  async empty(world: World) {
    await world.add({ name: 'core-01', metadata: {}, isMember: true })
    await world.pass(1000)
  },
}

export type SceneName = keyof typeof scenes

export type Playground = {
  readonly fleet: FleetClient
  readonly clock: Clock
  /** Advances the cluster's clock along with `realClock`. */
  readonly run: (realClock: Clock) => Promise<void>
}

export async function createPlayground({ scene, nowMs }: { scene: SceneName; nowMs: number }): Promise<Playground> {
  const world = createWorld(nowMs - 20_000, {})
  await scenes[scene](world)
  return {
    fleet: world.clientOf('ann'),
    clock: world.clock,
    async run(realClock) {
      for (;;) {
        await realClock.sleep(50)
        await world.pass(50)
      }
    },
  }
}
