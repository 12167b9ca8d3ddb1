/**
 * Fetches the images of units when these come to the machine, so that a start later on has them. One that is there stays as
 * it is: whether there is a newer one is the unit's business.
 */
import type { Logger } from '@cluster/prelude'
import { containerRuns, readOptions } from '@cluster/unit-file'
import { canPrePull } from '@cluster/unit-manager'
import { type RunCommand, runAsTransientUnit } from './run-as-unit.ts'

/** A function that takes the text of a unit and returns at once. Images are fetched one after the other. */
export function createImagePuller(log: Logger, run: RunCommand = runAsTransientUnit): (text: string) => void {
  const wanted = new Set<string>()
  let last: Promise<void> = Promise.resolve()
  return (text) => {
    const options = readOptions(text)
    for (const { section, name, value } of options.ok ? options.value : []) {
      if (section !== 'Service' || !name.startsWith('ExecStart')) continue
      for (const { client, image } of containerRuns(value.replace(/\\\n/g, ' ')).filter(canPrePull)) {
        const key = `${client} ${image}`
        // What systemd fills in is not known here.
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
