/** The worker of the playground: a session with a cluster that runs in this worker. */
import { openSession } from '@cluster/cluster-view'
import { systemClock } from '@cluster/prelude'
import { serveSession } from '../data/protocol.ts'
import { decodeScript, encodeScript } from './model/controls.ts'
import { createPlayground } from './model/playground.ts'
import { type PlaygroundCalls, servePlayground } from './protocol.ts'

// There is nothing to sign in to. In place of a key, the page sends the fragment that names the scene.
serveSession(async (fragment = '') => {
  const opening = openPlayground(fragment)
  servePlayground(opening.then(({ calls }) => calls))
  const { fleet, clock } = (await opening).playground
  // Views are paced in real time, so that they answer while the cluster is paused.
  return openSession({ fleet, clock: { ...systemClock, nowMs: clock.nowMs } })
})

async function openPlayground(fragment: string) {
  const script = await decodeScript(fragment)
  const playground = await createPlayground(script.ok ? script.value : { scene: 'shop' }, Date.now())
  void playground.run(systemClock)
  const calls: PlaygroundCalls = {
    open: async () => ({ state: playground.state(), problem: script.ok ? undefined : script.error }),
    control: async (control) => ({ ...(await playground.control(control)), state: playground.state() }),
    menu: async (name, filter) => playground.menu(name, filter),
    share: () => encodeScript(playground.script()),
  }
  return { playground, calls }
}
