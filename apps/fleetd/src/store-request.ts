/** What `fleetctl cluster` has asked this start to do with the store. See `StoreRequest`. */

import { existsSync } from 'node:fs'
import { readFile, rename, rm, writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { asidePath, filesBesideStore } from '@cluster/machine-setup'
import { describeError, type Logger } from '@cluster/prelude'

/** Reads the request, and carries out a reset. A refused or interrupted `force` is not tried again. */
export async function takeStoreRequest(directory: string, log: Logger) {
  const files = filesBesideStore(resolve(directory))
  const request = await readFile(files.request, 'utf8').catch(() => undefined)
  if (request === 'reset' && existsSync(directory)) {
    const aside = asidePath(resolve(directory), Date.now())
    await rename(directory, aside)
    log.info('the old copy of the store is moved aside; delete it when the cluster is healthy', { directory: aside })
  }
  // The store ignores a second force unless there was a start without one in between.
  if (request === 'force') await rm(resolve(directory, '.forced'), { force: true })
  if (request !== undefined && request !== 'bootstrap') await rm(files.request)
  return {
    /** An empty store may found a new cluster. */
    mayBootstrap: request === 'bootstrap',
    isForced: request === 'force',
    /** Call it when the store has opened, or with the error if it has not. It never rejects. */
    async finish(error?: unknown): Promise<void> {
      const written =
        error === undefined
          ? request === 'bootstrap' && rm(files.request, { force: true })
          : request === 'force' && writeFile(files.refusal, describeError(error).join('\n'))
      await Promise.resolve(written).catch((cause: unknown) =>
        log.warn('a file beside the store is not updated', { error: cause }),
      )
    },
  }
}
