/** Pulls a unit's container images when it is loaded, so that it starts fast later. Existing images are not updated. */

import type { Logger } from '@cluster/prelude'
import { findContainerRunCommands, readOptionsOrEmpty } from '@cluster/unit-file'
import { canPrePull } from '@cluster/unit-manager'
import { type CommandRunner, runAsTransientUnit } from './run-as-unit.ts'

/** Returns a function that takes a unit file's text and queues its pulls. They run in the background, one at a time. */
export function createImagePuller(log: Logger, run: CommandRunner = runAsTransientUnit): (text: string) => void {
  const wanted = new Set<string>()
  let last: Promise<void> = Promise.resolve()
  return (text) => {
    for (const { section, name, value } of readOptionsOrEmpty(text)) {
      if (section !== 'Service' || !name.startsWith('ExecStart')) continue
      for (const { client, image } of findContainerRunCommands(value.replace(/\\\n/g, ' ')).filter(canPrePull)) {
        const key = `${client} ${image}`
        // Skip images with specifiers or variables, which only systemd can expand.
        if (wanted.has(key) || /[%$]/.test(key)) continue
        wanted.add(key)
        last = last.then(async () => {
          if ((await run([client, 'image', 'inspect', image])) !== undefined) {
            const failure = await run([client, 'pull', image])
            log.debug('image fetched ahead', { image, failure })
          }
          wanted.delete(key)
        })
      }
    }
  }
}
