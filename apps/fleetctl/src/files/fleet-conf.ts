/** The lines that fleetctl reads and writes in the configuration of fleetd. */
import { readFile, stat } from 'node:fs/promises'
import { parseConfigFile } from '@cluster/daemon/flags'
import { writeFileAtomic } from '@cluster/fs'
import { SettingsError } from '../print/failure.ts'

export type FleetConf = {
  readonly get: (key: string) => string | undefined
  /** @throws SettingsError naming the first of these keys that is set */
  readonly refuse: (keys: readonly string[]) => void
  /** Writes keys in the place of their old lines; `undefined` only removes those. */
  readonly set: (settings: Readonly<Record<string, string | undefined>>) => Promise<void>
}

/** What a text sets, by key: as for fleetd, the last line of a key counts. */
export function settingsIn(text: string): FleetConf['get'] {
  const { entries } = parseConfigFile(text)
  return (key) => entries.findLast((entry) => entry.key === key)?.value
}

/** A file that is not there is an empty one. */
export async function openFleetConf(path: string): Promise<FleetConf> {
  const text = await readFile(path, 'utf8').catch((error: unknown) => {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return ''
    throw error
  })
  const get = settingsIn(text)
  return {
    get,
    refuse(keys) {
      const taken = keys.find((key) => get(key) !== undefined)
      if (taken !== undefined)
        throw new SettingsError('fleetctl/invalid-settings', `${path} sets ${taken} already`, {
          hint: 'remove that line, and try again; nothing was changed',
        })
    },
    async set(settings) {
      const lines = Object.entries(settings).map(([key, value]) => (value === undefined ? '' : `${key} = "${value}"\n`))
      const old = parseConfigFile(text).entries.filter(({ key }) => Object.hasOwn(settings, key))
      const before = text.split('\n')
      // A line that ends with a backslash goes on in the next.
      const isOld = (at: number): boolean =>
        old.some(({ line }) => line === at + 1) || (/\\\s*$/.test(before[at - 1] ?? '') && isOld(at - 1))
      const kept = before.filter((_, at) => !isOld(at))
      const mode = text === '' ? 0o640 : (await stat(path)).mode & 0o777
      // At the top: behind a section, nothing is read.
      await writeFileAtomic(path, `${lines.join('')}${text === '' ? '' : `\n${kept.join('\n')}`}`, { mode })
    },
  }
}
