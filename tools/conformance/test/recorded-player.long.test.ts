/** The recordings of etcd's v2 API, replayed by their own player on one server. tools/vectors uses a server for each. */
import { execFile } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { kvdCommand, soloTimeoutFlags, startServer } from '../src/server-process.ts'

const root = fileURLToPath(new URL('../../../', import.meta.url))
const command = [...kvdCommand(root), ...soloTimeoutFlags]
const recordedPlayer = join(root, '../shared/vectors/replay-etcd-v2.mjs')

/** That player expects each TTL to the second. tools/vectors plays those scripts, and allows for the time that passes. */
function scriptsWithoutTtl(): readonly string[] {
  const folder = join(root, '../shared/vectors/etcd-v2')
  const files = readdirSync(folder).flatMap((name) => (name.endsWith('.json') ? join(folder, name) : []))
  return files.filter((file) => !readFileSync(file, 'utf8').includes('"expiration"'))
}

it('kvd passes the recorded scripts one after the other on one server', { timeout: 900_000 }, async ({ skip }) => {
  skip(
    !existsSync(recordedPlayer),
    'the player of the recordings is in ../shared, which is not part of this repository',
  )
  const folder = mkdtempSync(join(tmpdir(), 'cluster-recorded-'))
  try {
    await using server = await startServer({ command, folder })
    const play = promisify(execFile)(process.execPath, [
      // The player compares its real path with argv to see whether it is the main module.
      realpathSync(recordedPlayer),
      server.clientUrl,
      '--skip-destructive',
      '--quiet',
      ...scriptsWithoutTtl(),
    ])
    const { stdout } = await play.catch((error: unknown) => ({
      stdout: String(error instanceof Error && 'stdout' in error ? error.stdout : error),
    }))
    expect(stdout).toMatch(/^\d+ passed, 0 failed$/m)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})
