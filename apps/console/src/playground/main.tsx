import { renderApp } from '../app.tsx'
import { connectWorker } from '../data/client.ts'
import workerUrl from './worker.ts?worker&url'

const link = new URLSearchParams(location.hash.startsWith('#scene=') ? location.hash.slice(1) : '')
if (link.has('scene')) history.replaceState(null, '', `#${link.get('to') ?? '/'}`)
const client = connectWorker(workerUrl)
client.post({ kind: 'open', key: link.get('scene') ?? 'shop' })
renderApp({ client })
