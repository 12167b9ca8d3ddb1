import { renderApp } from './app.tsx'
import { connectWorker } from './data/client.ts'
import { signIn } from './data/sign-in.ts'
import workerUrl from './data/worker.ts?worker&url'

// The worker loads while the page signs in.
const client = connectWorker(workerUrl)
client.post({ kind: 'open', key: await signIn() })
renderApp({ client })
