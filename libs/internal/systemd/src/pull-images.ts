/** Pulls a unit's container images when it is loaded, so that it starts fast later. Existing images are not updated. */

import type { Logger } from '@cluster/prelude'
import { createSerialQueue } from '@cluster/prelude'
import { readOptionsOrEmpty } from '@cluster/unit-file/internal'
import { findUnitImages, pullMissingImage } from '@cluster/unit-manager'
import { type CommandRunner, runAsTransientUnit } from './run-as-unit.ts'

/** Returns a function that queues the pulls of a unit. They run in the background, one at a time. */
export function createImagePuller(
  log: Logger,
  isConfined: (unit: string) => boolean,
  run: CommandRunner = runAsTransientUnit,
) {
  const wanted = new Set<string>()
  const enqueue = createSerialQueue()
  return (unit: string, text: string): void => {
    for (const found of findUnitImages(unit, readOptionsOrEmpty(text))) {
      const key = `${found.client} ${found.image}`
      if (wanted.has(key)) continue
      wanted.add(key)
      void enqueue(() => (isConfined(unit) ? undefined : pullMissingImage(found, run)))
        .catch((error: unknown) => log.debug('image not fetched ahead', { image: found.image, error }))
        .then(() => wanted.delete(key))
    }
  }
}
