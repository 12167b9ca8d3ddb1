/**
 * The recorded scripts of the v3 API, each against a new member in this process. vectors.test.ts starts a kvd for each
 * script, which takes ten times as long, so in `npm test` it plays only a few.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { openServer } from '@cluster/kv-server/internal'
import { freePort } from '@cluster/testing/support/free-port'
import { describe, expect, it, vi } from 'vitest'
import { deviations } from '../src/deviations.ts'
import { openFolder } from '../src/folder.ts'
import { type RecordedCase, textIn } from '../src/recorded-cases.ts'
import { playV3Script } from '../src/replay/v3-script.ts'
import { resultLines } from '../src/report.ts'
import { runCases } from '../src/run-set.ts'
import { unansweredSteps } from '../src/sets/etcd-v3-deviations.ts'
import { scriptsIn } from '../src/sets/scripted-set.ts'

// At the real cost, hashing the passwords would take longer than all the rest.
vi.mock('bcryptjs', async (importOriginal) => {
  const bcrypt = await importOriginal<typeof import('bcryptjs')>()
  return { ...bcrypt, genSaltSync: () => bcrypt.genSaltSync(4) }
})

/** These run only against kvd, as do the scripts with flags. */
const leftOut = [
  // They race with a deadline, which the other scripts could make them lose.
  ...['deadline', 'lease-keepalive-prolongs'],
  // It reads the metrics, which kvd renders.
  'gw-plain',
  // Thousands of calls or many megabytes.
  ...['kv-many', 'kv-answer-large', 'lease-many-keys'],
]

/** These use a lease of two seconds before it expires, so no other script may hold up the event loop meanwhile. */
const playedAlone = ['lease-expiry', 'lease-detached-key-stays']

async function play(script: RecordedCase) {
  const directory = await mkdtemp(join(tmpdir(), 'cluster-vectors-'))
  const loopback = { kind: 'tcp', host: '127.0.0.1' } as const
  const port = await freePort()
  try {
    await using server = await openServer({
      directory,
      listen: [{ address: { ...loopback, port: 0 } }],
      peerPort: { listen: [{ address: { ...loopback, port } }] },
      member: { peerUrls: [`http://127.0.0.1:${port}`] },
      threads: 'none',
      segmentSizeBytes: 4 * 2 ** 20,
    })
    return await playV3Script(script, server.listeners[0]?.url ?? '', unansweredSteps[textIn(script, 'name')])
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

describe.each(['etcd-v3', 'etcd-v3-gateway'])('%s', (set) => {
  const known = deviations.filter((deviation) => deviation.set === set)
  const scripts = scriptsIn(openFolder(fileURLToPath(new URL(`../sets/${set}`, import.meta.url)))).filter(
    ({ script }) => script['flags'] === undefined && !leftOut.includes(textIn(script, 'name')),
  )
  for (const { file, script } of scripts) {
    const name = `${file}: ${textIn(script, 'name')}`
    it(name, { concurrent: !playedAlone.includes(textIn(script, 'name')) }, async () => {
      expect((await runCases([{ name, run: () => play(script) }], known)).flatMap(resultLines)).toEqual([])
    })
  }
})
