/** This machine's age key, to which its secrets are encrypted. The file has the format of `age-keygen`. */

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { AgePort } from '@cluster/fleet'
import { defaultStateDirectory } from '@cluster/fleet-api'
import { ensureDirectoryAsync, writeFileAtomic } from '@cluster/fs'
import { describeError, type Logger } from '@cluster/prelude'
import { ageCipher } from '@cluster/trust'
import type { FleetdConfig } from './config.ts'

/** Reads the key, or generates it at the first start. Without a key fleetd still runs all units that need no secret. */
export async function openMachineKey(
  { stateDir, unitManager, processDir }: Pick<FleetdConfig, 'stateDir' | 'unitManager' | 'processDir'>,
  log: Logger,
): Promise<AgePort | undefined> {
  const directory = stateDir || (unitManager === 'process' ? processDir : defaultStateDirectory)
  const path = join(directory, 'machine.agekey')
  try {
    const text = await readFile(path, 'utf8').catch(async (error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error
      const { identity, recipient } = await ageCipher.generateKey()
      const made = `# public key: ${recipient}\n${identity}\n`
      await ensureDirectoryAsync(directory)
      await writeFileAtomic(path, made, { mode: 0o600, fsync: true, exclusive: true })
      return made
    })
    // The recipient comes from the comment, so that later starts need not load the library.
    const [, recipient, identity] = /^# public key: (age1[a-z\d]{58})\n(AGE-SECRET-KEY-1[A-Z\d]{58})$/m.exec(text) ?? []
    if (recipient === undefined || identity === undefined) throw new Error('the file is damaged')
    return { cipher: ageCipher, machineKey: { identity, recipient } }
  } catch (error) {
    log.warn('this machine has no key, so it gets no secrets', {
      path,
      error: describeError(error).join(': '),
      hint: 'delete the file if it is damaged, or set state_dir to a directory that this user can write to; then restart fleetd',
    })
    return undefined
  }
}
