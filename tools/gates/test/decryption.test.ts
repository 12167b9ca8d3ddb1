/** Anyone can encrypt to a public key, so each reader of such a ciphertext needs another proof of its author. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import { expect, it } from 'vitest'

const byStore = 'agents cannot write its key in the store: tools/lab/test/stolen-agent.test.ts'

const authentication = {
  'libs/internal/fleet/src/leader/secrets/keeper-loop.ts': byStore,
  'libs/internal/fleet/src/agent/open-grant.ts': byStore,
  'libs/internal/fleet/src/secrets/vault.ts': byStore,
  'libs/internal/trust/src/age-cipher.ts': 'left to its callers, which are in this table',
  'libs/internal/trust/src/backup.ts': 'a MAC',
  'libs/internal/trust/src/keyring.ts': byStore,
}

it('each file that decrypts with a private key says how the author is authenticated', () => {
  const list = (folder: string, recursive = false) =>
    readdirSync(join(projectRoot, folder), { recursive }).map((name) => `${folder}/${name}`)
  const readers = [...list('apps'), ...list('libs'), ...list('libs/internal')]
    .filter((folder) => existsSync(join(projectRoot, folder, 'src')))
    .flatMap((folder) => list(`${folder}/src`, true))
    .filter((file) => /(?<!\.test)\.ts$/.test(file))
    .filter((file) => /(\.d|[a-z]D)ecrypt\(/.test(readFileSync(join(projectRoot, file), 'utf8')))
  expect(readers.sort()).toEqual(Object.keys(authentication).sort())
})
