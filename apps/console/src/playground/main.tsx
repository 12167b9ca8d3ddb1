import { renderApp } from '../app.tsx'
import { connectWorker } from '../data/client.ts'
import { connectPlayground } from './protocol.ts'
import { Toolbar } from './toolbar.tsx'
import workerUrl from './worker.ts?worker&url'

const isSceneLink = (): boolean => location.hash.startsWith('#scene=')

/** The scene of the link, whose place in the address the router needs. It is kept in the tab, for a reload. */
function takeScene(): string {
  const fragment = isSceneLink() ? location.hash.slice(1) : undefined
  if (fragment !== undefined) history.replaceState(null, '', `#${new URLSearchParams(fragment).get('to') ?? '/'}`)
  try {
    if (fragment !== undefined) sessionStorage.setItem('scene', fragment)
    return sessionStorage.getItem('scene') ?? ''
  } catch {
    // Storage is full, or denied, as in some frames.
    return fragment ?? ''
  }
}

const client = connectWorker(workerUrl)
client.post({ kind: 'open', key: takeScene() })
const playground = connectPlayground(client.worker)
// For tests and the browser's developer tools.
Object.assign(globalThis, { playground })
addEventListener('hashchange', () => isSceneLink() && location.reload())
renderApp({ client, toolbar: <Toolbar playground={playground} /> })
