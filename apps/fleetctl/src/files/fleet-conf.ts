/** Reads and edits fleet.conf, and preserves its other lines. */

import { readFile, stat } from 'node:fs/promises'
import { parseConfigFile } from '@cluster/daemon/flags'
import { writeFileAtomic } from '@cluster/fs'

export type FleetConf = {
  readonly get: (key: string) => string | undefined
  /** Replaces the lines of these keys. The value `undefined` removes a key. */
  readonly set: (settings: Readonly<Record<string, string | undefined>>) => Promise<void>
}

/** Parses the text into a lookup by key. As in fleetd, the last occurrence of a key wins. */
export function parseFleetConf(text: string): FleetConf['get'] {
  const { entries } = parseConfigFile(text)
  return (key) => entries.findLast((entry) => entry.key === key)?.value
}

/** Reads the file; a missing file counts as empty. */
export async function openFleetConf(path: string): Promise<FleetConf> {
  const text = await readFile(path, 'utf8').catch((error: unknown) => {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return ''
    throw error
  })
  return {
    get: parseFleetConf(text),
    async set(settings) {
      const lines = Object.entries(settings).map(([key, value]) => (value === undefined ? '' : `${key} = "${value}"\n`))
      const old = parseConfigFile(text).entries.filter(({ key }) => Object.hasOwn(settings, key))
      const before = text.split('\n')
      // Also remove the continuation lines that follow a trailing backslash.
      const isOld = (at: number): boolean =>
        old.some(({ line }) => line === at + 1) || (/\\\s*$/.test(before[at - 1] ?? '') && isOld(at - 1))
      const kept = before.filter((_, at) => !isOld(at))
      const mode = text === '' ? 0o640 : (await stat(path)).mode & 0o777
      // Write the keys at the top: fleetd ignores keys that follow a section header.
      await writeFileAtomic(path, `${lines.join('')}${text === '' ? '' : `\n${kept.join('\n')}`}`, { mode })
    },
  }
}
