/** Types of flags that only daemons need. The common ones are in `@cluster/cli`. */
import { defineFlag, type Flag, type FlagOptions, stringFlag } from '@cluster/cli'
import { err, ok } from '@cluster/prelude'
import { Secret } from './secret.ts'

/** A file system path. The empty string means none. */
export const pathFlag = (options: FlagOptions<string>): Flag<string> =>
  stringFlag({
    placeholder: 'PATH',
    ...options,
    validate: (text) => (text.includes('\0') ? 'a path has no NUL' : options.validate?.(text)),
  })

/** A value that logs, errors and help never show. */
export const secretFlag = (options: Omit<FlagOptions<Secret>, 'default'>): Flag<Secret> =>
  defineFlag(
    { ...options, default: new Secret('') },
    {
      placeholder: 'SECRET',
      isSecret: true,
      parse: (text) => ok(new Secret(text)),
      render: (value) => (value.isEmpty ? '' : String(value)),
    },
  )

/**
 * A comma-separated list as fleet.conf writes it: blanks, brackets and double quotes around an item are stripped, and
 * empty items are dropped.
 */
export const quotedListFlag = (options: FlagOptions<readonly string[]>): Flag<readonly string[]> =>
  defineFlag<readonly string[]>(
    { default: [], ...options },
    { placeholder: 'A,B,…', parse: (text) => ok(splitQuoted(text)), render: (value) => value.join(',') },
  )

/** The items of a `quotedListFlag`. */
export const splitQuoted = (text: string): readonly string[] =>
  text.split(',').flatMap((item) => item.replace(/^[\s[\]"]+/, '').replace(/[\s[\]"]+$/, '') || [])

/** Comma-separated `key=value` pairs, trimmed. If a key repeats, the last value wins. */
export const mapFlag = (options: FlagOptions<ReadonlyMap<string, string>>): Flag<ReadonlyMap<string, string>> =>
  defineFlag<ReadonlyMap<string, string>>(
    { default: new Map(), ...options },
    {
      placeholder: 'KEY=VALUE,…',
      parse: (text) => {
        const map = new Map<string, string>()
        for (const item of text.split(',').map((one) => one.trim())) {
          if (item === '') continue
          const at = item.indexOf('=')
          if (at <= 0) return err(`expected key=value, found ${JSON.stringify(item)}`)
          map.set(item.slice(0, at).trim(), item.slice(at + 1).trim())
        }
        return ok(map)
      },
      render: (value) => [...value].map(([key, item]) => `${key}=${item}`).join(','),
    },
  )
