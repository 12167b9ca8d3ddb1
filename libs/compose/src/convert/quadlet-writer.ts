/**
 * Writes one Quadlet file. A value passes through Quadlet's parser and then systemd's, and must arrive unchanged. Values
 * that must not be in the text go into secrets of the file's own, from which systemd or podman reads them.
 */
import { getOrCreate } from '@cluster/prelude/internal'
import { fileSetsDirectory, secretsPlaceholder } from '@cluster/unit-file/internal'
import type { Place } from '../problem.ts'
import type { Value } from '../value.ts'
import { addSecret, type Context } from './context.ts'
import { isPassword, isSensitiveWord } from './passwords.ts'

/** A Quadlet file, or a file that one names. */
export type GeneratedFile = {
  /** Relative to the project's directory. */
  readonly path: string
  readonly text: string
  /** For each line, from the first, the line of the Compose file that it comes from. Later lines come from the last. */
  readonly origins: readonly Place[]
}

export type QuadletWriter = ReturnType<typeof createQuadletWriter>

type Line = { readonly key: string; readonly value: string; readonly at: Place }

/** systemd expands specifiers and variables in the command that Quadlet makes. */
export const escapeExpansions = (text: string): string => text.replace(/[%$]/g, '$&$&')

/** Quotes a word for the keys that Quadlet splits with C escapes. */
const quote = (word: string): string =>
  /^[^\s\p{Cc}"'\\]+$/u.test(word)
    ? word
    : `"${word.replace(/["\\]/g, '\\$&').replace(/[\0-\x1f\x7f]/g, (each) => (each === '\n' ? '\\n' : `\\x${each.charCodeAt(0).toString(16).padStart(2, '0')}`))}"`

/** `apply` would take this text for one of its own placeholders or paths. */
const isReserved = (text: string): boolean => text.includes('{FLEET_') || text.includes(fileSetsDirectory)

/** In the unit's environment, these names would configure podman and systemd, and not only the container. */
const hostVariable =
  /^(?:PATH|HOME|USER|TMPDIR|PORT_.*|NOTIFY_SOCKET|GO(?:DEBUG|GC|MAXPROCS|MEMLIMIT|TRACEBACK)|(?:HTTPS?|FTP|NO|ALL)_PROXY|STORAGE_(?:DRIVER|OPTS)|REGISTRY_AUTH_FILE|(?:LD|XDG|LISTEN|DBUS|DOCKER|CONTAINERS?|PODMAN|BUILDAH|SSL_CERT|FLEET|COMPOSE_WORD)_.*)$/i

/**
 * @param file its name, such as `shop-db.container`
 * @param secretStem begins the names of its secrets
 * @param origin the line of the Compose file that the whole file comes from
 */
export function createQuadletWriter(context: Context, file: string, secretStem: string, origin: Place) {
  const { problems } = context
  const main = file.replace(/^.*\.(.)/, (_, first: string) => first.toUpperCase())
  const sections = new Map<string, Line[]>(['Unit', main, 'Service', 'X-Fleet', 'Install'].map((name) => [name, []]))
  /** The lines of the two secrets: the one that systemd reads, and the one that podman reads. */
  const [forSystemd, forPodman] = [[] as string[], [] as string[]]

  /** Adds a line as it is, unless the section has it already. */
  function add(section: string, key: string, value: string, at = origin): void {
    const lines = getOrCreate(sections, section, () => [])
    if (/\p{Cc}|\\$/u.test(value.trimEnd().replaceAll('\t', ' ')))
      problems.error(at, 'the value has a control character, or ends with a backslash', 'remove it')
    else if (key === 'PodmanArgs' || !lines.some((line) => line.key === key && line.value === value))
      lines.push({ key, value, at })
  }

  /** The rules of `EnvironmentFile=` in systemd.exec(5): in double quotes, only these four characters are special. */
  function hide(name: string, { text, at }: Value): void {
    if (text.includes('\0')) problems.error(at, 'the value has a zero byte', 'remove it')
    forSystemd.push(`${name}="${text.replace(/["\\`$]/g, '\\$&')}"\n`)
  }

  /** The text of a word, or a variable that systemd expands to it. */
  function render(word: Value, isSensitive: boolean): string {
    if (word.text.includes('\0')) problems.error(word.at, 'the value has a zero byte', 'remove it')
    if (!isSensitive && !isReserved(word.text)) return escapeExpansions(word.text)
    const name = `COMPOSE_WORD_${forSystemd.filter((line) => line.startsWith('COMPOSE_WORD_')).length + 1}`
    hide(name, word)
    if (isSensitive) {
      const message = 'the value is kept out of the unit, but every user of the machine sees it in "ps"'
      problems.warn(word.at, message, 'if it is a password, let the program read it from a variable or a file')
    }
    return `\${${name}}`
  }

  const isSensitive = (words: readonly Value[]) => words.map((word, index) => isSensitiveWord(word, words[index - 1]))

  return {
    add,
    /** Sets a key whose value Quadlet takes as it is. An empty value sets nothing. */
    set(key: string, { text, at }: Pick<Value, 'text' | 'at'>): void {
      if (text.trim() !== '') add(main, key, escapeExpansions(text.trim()), at)
    },
    /** Passes a flag to podman. */
    flag(name: string, value: Value, key = ''): void {
      if (value.text !== '')
        add(main, 'PodmanArgs', `--${name} ${quote(render(value, isPassword(key, value)))}`, value.at)
    },
    /** Sets a key that takes `NAME=VALUE`, once for each name. */
    pairs(key: string, pairs: ReadonlyMap<string, Value> | undefined): void {
      for (const [name, value] of pairs ?? [])
        add(main, key, quote(`${escapeExpansions(name)}=${render(value, isPassword(name, value))}`), value.at)
    },
    /** Sets a key that takes the words of a command. */
    words(key: string, words: readonly Value[], at: Place): void {
      const flags = isSensitive(words)
      add(main, key, words.map((word, index) => quote(render(word, flags[index] === true))).join(' '), at)
    },
    /** Sets a key that takes a command in one word, which `encode` makes. */
    command(
      key: string,
      words: readonly Value[],
      at: Place,
      encode: (words: readonly string[]) => string = JSON.stringify,
    ): void {
      const whole = { text: encode(words.map(({ text }) => text)).replaceAll('\x7f', '\\u007f'), at, substitutions: [] }
      add(main, key, render(whole, isSensitive(words).includes(true)), at)
    },
    /** Sets variables. Only the names of passwords, and of values that come from a variable or an env file, are in the text. */
    variables(key: 'Environment' | 'BuildArg', values: ReadonlyMap<string, Value>): void {
      for (const [name, value] of [...values].sort(([one], [other]) => (one < other ? -1 : 1))) {
        const { text, at, substitutions } = value
        if (!/^[^\s=#\0][^\s=\0]*$/.test(name))
          problems.error(
            at,
            `“${name}” cannot be the name of a variable`,
            'write NAME=value, without spaces in the name',
          )
        else if (substitutions.length === 0 && !isPassword(name, value) && !isReserved(text))
          add(main, key, quote(`${escapeExpansions(name)}=${render(value, false)}`), at)
        else if (/^[A-Za-z_]\w*$/.test(name) && !hostVariable.test(name)) {
          hide(name, value)
          add(main, key, name, at)
        } else if (key === 'BuildArg') add(main, key, quote(`${escapeExpansions(name)}=${render(value, true)}`), at)
        else if (/[\r\n\0]/.test(text))
          problems.error(
            at,
            `podman reads ${name} from a file that cannot hold a line end`,
            'write the value on one line',
          )
        else forPodman.push(`${name}=${text}\n`)
      }
    },
    /** Adds the file and its secrets to the conversion. */
    finish(): void {
      const readers = [
        ['Service', `${secretStem}.env`, forSystemd],
        [main, `${secretStem}.podman.env`, forPodman],
      ] as const
      for (const [section, secret, lines] of readers.filter(([, , { length }]) => length > 0)) {
        addSecret(context, secret, new TextEncoder().encode(lines.join('')), origin)
        add(section, 'EnvironmentFile', `${secretsPlaceholder}/${secret}`)
        add('X-Fleet', 'Secret', secret)
      }
      const lines = [...sections]
        .filter(([name, own]) => own.length > 0 || name === main)
        .flatMap(([name, own], index) => [
          ...(index === 0 ? [] : [{ text: '', at: origin }]),
          { text: `[${name}]`, at: origin },
          ...own.map(({ key, value, at }) => ({ text: `${key}=${value}`, at })),
        ])
      const path = `${context.prefix}${file}`
      context.files.set(path, {
        path,
        text: lines.map(({ text }) => `${text}\n`).join(''),
        origins: lines.map(({ at }) => at),
      })
    },
  }
}
