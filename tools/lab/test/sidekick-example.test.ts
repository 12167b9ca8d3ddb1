/** The sidekick of examples/, on the cluster of `npm start`. */
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { runOrThrow } from '../src/command.ts'
import { bringUpLocal, makeLocalFolder, takeDownLocal } from '../src/local-cluster.ts'
import { streamProgress } from '../src/progress.ts'
import { programs } from '../src/repository.ts'
import { until } from '../src/until.ts'

it('a sidekick announces its web server in the store until the server stops', async ({ signal }) => {
  const folder = makeLocalFolder()
  onTestFinished(() => takeDownLocal(folder))
  await bringUpLocal(folder, programs, streamProgress(process.stderr), signal)
  const sh = (script: string) =>
    runOrThrow('sh', ['-ec', `. ${join(folder, 'env')}; ${script}`], { cwd: programs.examples, signal })
  const readKey = () => sh(`curl -s -K ${join(folder, 'curlrc')} "$CLUSTER_STORE/v2/keys/services/web/1"`)

  await sh('fleetctl start web@1 web-discovery@1')
  const answer = await until(readKey, { what: 'the announcement', is: (text) => text.includes('"value"') })
  const page = await until(async () => (await fetch(JSON.parse(answer).node.value)).text(), {
    what: 'the page',
    is: () => true,
  })
  expect(page).toMatch(/^web 1 on node/)
  await sh('fleetctl stop web@1')
  await until(readKey, { what: 'the end of the announcement', is: (text) => text.includes('Key not found') })
}, 120_000)
