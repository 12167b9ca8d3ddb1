/** The worker of the playground: a session with a cluster that runs in this worker. */
import { openSession } from '@cluster/cluster-view'
import { systemClock } from '@cluster/prelude/system'
import { createPlayground, type SceneName } from '@cluster/testing/playground'
import { serveSession } from '../data/protocol.ts'

serveSession(async (scene) => {
  const playground = await createPlayground({ scene: scene as SceneName, nowMs: Date.now() })
  void playground.run(systemClock)
  return openSession({ fleet: playground.fleet, clock: { ...systemClock, nowMs: playground.clock.nowMs } })
})
