/** `Backup=` and the keys that go with it. docs/reference/backups.md describes them. */
import type { UnitOption } from '../syntax/unit-option.ts'
import { quotedWordSyntax, wordsUntilError } from '../syntax/words.ts'
import { memoizeByText } from './memoize-by-text.ts'
import { serviceValues } from './read-options.ts'
import { type FleetSettingKey, readSettingValues } from './settings.ts'
import { expandUnitSpecifiers } from './unit-specifiers.ts'

const periods = { h: 'hourly', d: 'daily', w: 'weekly', m: 'monthly', y: 'yearly' } as const
const defaultPauseMs = 300_000

/** The backup settings of a unit, with their defaults. */
export type BackupSettings = {
  /** A calendar expression; `undefined` if the unit has no `Backup=`. */
  readonly schedule: string | undefined
  readonly mode: 'stop' | 'live'
  /** A command for `/bin/sh` that writes a consistent copy of the unit's data. */
  readonly command: string | undefined
  /** For how many hours, days, weeks, months and years the last snapshot of each is kept. */
  readonly keep: { readonly [Period in (typeof periods)[keyof typeof periods]]?: number }
  readonly excludes: readonly string[]
  readonly pauseMs: number
}

/** Reads a unit's backup settings. Invalid values are ignored. */
export const readBackupSettings = memoizeByText((unitName, options): BackupSettings => {
  const all = <Key extends Extract<FleetSettingKey, `Backup${string}`>>(key: Key) =>
    readSettingValues(unitName, options, key).flatMap(({ value }) => (value === undefined ? [] : [value]))
  const keep = all('BackupKeep').length > 0 ? all('BackupKeep') : ['7d', '4w', '6m']
  return {
    schedule: all('Backup').at(-1),
    mode: all('BackupMode').at(-1) ?? 'stop',
    command: all('BackupCommand').at(-1),
    keep: Object.fromEntries(
      Object.entries(periods).flatMap(([letter, period]) => {
        const word = keep.findLast((each) => each.endsWith(letter))
        return word === undefined ? [] : [[period, Number.parseInt(word, 10)]]
      }),
    ),
    excludes: all('BackupExclude'),
    pauseMs: all('BackupPauseSec').at(-1) ?? defaultPauseMs,
  }
})

/** The commands with which a unit creates a named volume, such as that of a Quadlet `.volume` file. */
export const readVolumeCreation = (unitName: string, options: readonly UnitOption[]) =>
  ['ExecStartPre', 'ExecStart']
    .flatMap((key) => serviceValues(options, key))
    .flatMap(({ value }) => {
      const argv = wordsUntilError(expandUnitSpecifiers(unitName, value.replace(/^[-+!]+/, '')), quotedWordSyntax).words
      const isCreation = /(?:docker|podman)$/.test(argv[0] ?? '') && argv[argv.indexOf('volume') + 1] === 'create'
      return isCreation ? [{ volume: argv.at(-1) ?? '', argv }] : []
    })
