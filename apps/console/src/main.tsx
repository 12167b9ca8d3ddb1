import { connectWorker } from './data/client.ts'
import { signIn } from './data/sign-in.ts'
import workerUrl from './data/worker.ts?worker&url'

// The worker starts, signs in and reads the cluster while the browser still compiles the app.
const client = connectWorker(workerUrl)
const opened = signIn().then((key) => client.post({ kind: 'open', key }))
// No top-level await: the app imports from this chunk, and would wait for it forever.
void Promise.all([import('./app.tsx'), opened]).then(([{ renderApp }]) => renderApp({ client }))
