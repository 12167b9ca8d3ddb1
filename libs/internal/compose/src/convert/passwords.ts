/** Recognizes the values that must stay out of a unit's text, which every machine and every viewer can read. */
import type { Substitution, Value } from '../value.ts'

const passwordName =
  /PASS(?:WORD|WD|PHRASE|(?![A-Z]))|PWD|(?:^|[_.-])PW(?![A-Z])|SECRET|TOKEN(?!IZ)|SALT|CREDENTIAL|(?:API|PRIVATE|ACCESS)_?KEY|(?:KEYS?(?:_BASE|_?\d+)?|AUTH|COOKIE)$|BASIC_?AUTH|AUTHORIZATION/i
/** The names of settings about a password. */
const settingName = /[_.-](?:FILE|PATH|DIR|URL|TTL|TIMEOUT|COMMAND|CMD|ENABLED?|LENGTH|METHOD)$|^PWD$|BYPASS|MAX_/i

/** Each of these ends in a password, or in its first character. `$` stands for a variable. */
const passwordForms = [
  /:\/\/[^/\s@:]{0,256}:(?!\$+@)[^/\s@]{1,256}@/g,
  /:(?!\$+@)[^/\s@]{1,256}@(?:tcp|unix)\(/g,
  /\b(?:pass(?:word)?|pwd)=[^\s$;]/gi,
  /\b(?:mysql|mariadb)[^\n|;&]{0,200}?\s-p["']?[^\s$"']/g,
  /\b(?:redis|valkey|keydb)-[^\n|;&]{0,200}?\s-a +["']?[^\s$"']/g,
  /(?<![\w-])--[\w-]{0,40}?(?:pass|password|passwd|secret|token|key|auth)[= ]+["']?[^\s$"'/-]/gi,
]

const isPasswordName = (name: string): boolean => passwordName.test(name) && !settingName.test(name)

/** Whether a text has a literal password. `before` is the beginning of the command that it is a word of. */
const hasPasswordForm = (text: string, before = ''): boolean =>
  passwordForms.some((form) =>
    [...(before + text).matchAll(form)].some(({ index, 0: found }) => index + found.length > before.length),
  )

/** Whether a variable whose name suggests a password is part of a value. */
export const hasPasswordVariable = ({ substitutions }: Pick<Value, 'substitutions'>): boolean =>
  substitutions.some(({ name, start, end }) => end > start && isPasswordName(name))

/** Whether a value looks like a password, by its own name, by that of a variable in it, or by its form. */
export const isPassword = (name: string, value: Value): boolean =>
  (isPasswordName(name) && !/^(?:|true|false|yes|no|0|1)$/i.test(value.text)) ||
  hasPasswordVariable(value) ||
  hasPasswordForm(value.text)

/** The values of `.env` and of env files that a value is made of, also by way of other variables. */
export function findFileValues(value: Value, variables: ReadonlyMap<string, Value>): readonly string[] {
  const values = new Set([value])
  const texts: string[] = []
  for (const { text, substitutions } of values) {
    for (const { name, start, end } of substitutions.filter(({ source }) => source === 'file')) {
      texts.push(text.slice(start, end))
      values.add(variables.get(name) ?? value)
    }
  }
  return texts
}

/** A piece of a word. One that must be hidden has the name of the variable that it came from, which is empty for a literal. */
export type Part = { readonly text: string; readonly variable?: string | undefined }

/** Hides each value of `.env`, and each variable whose name suggests a password. */
export const splitAtFileValues = (value: Value): readonly Part[] =>
  splitAt(value, ({ name, source }) => source === 'file' || isPasswordName(name))

/** Splits the words of a command, in which every value from `.env` counts as a password. */
export function splitCommand(words: readonly Value[]): readonly (readonly Part[])[] {
  let before = ''
  return words.map((word) => {
    const parts = splitAtFileValues(word)
    const isWhole = hasPasswordForm(maskOf(parts), before)
    before = `${before}${maskOf(parts)} `.slice(-300)
    return isWhole ? [{ text: word.text, variable: '' }] : parts
  })
}

/** Splits the value of an option. Most have variables such as an address, which stay readable. */
export function splitSetting(name: string, value: Value): readonly Part[] {
  const isSuspect = isPassword(name, value)
  const parts = splitAt(value, ({ name, source }) => (isSuspect && source === 'file') || isPasswordName(name))
  const isWhole = isSuspect && (parts.length === 1 || hasPasswordForm(maskOf(parts)))
  return isWhole ? [{ text: value.text, variable: '' }] : parts
}

const maskOf = (parts: readonly Part[]): string =>
  parts.map(({ text, variable }) => (variable === undefined ? text : '$')).join('')

function splitAt({ text, substitutions }: Value, isHidden: (substitution: Substitution) => boolean): readonly Part[] {
  const parts: Part[] = []
  let position = 0
  // A variable in the default of another lies inside that one.
  for (const { name, start, end } of substitutions
    .filter(isHidden)
    .sort((one, other) => one.start - other.start || other.end - one.end)) {
    if (start < position || start === end) continue
    parts.push({ text: text.slice(position, start) }, { text: text.slice(start, end), variable: name })
    position = end
  }
  return [...parts, { text: text.slice(position) }]
}
