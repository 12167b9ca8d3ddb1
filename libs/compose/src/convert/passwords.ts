/** Recognizes the values that must stay out of a unit's text, which every machine and every viewer can read. */
import type { Value } from '../value.ts'

const passwordName =
  /PASS(?!IVE|THR)|(?:^|[_.-])PWD?$|SECRET|TOKEN(?!IZ|S)|SALT|CREDENTIAL|KEYS?(?:_BASE|_?\d+)?$|BASIC_?AUTH/i
/** The names of settings about a password. */
const settingName = /[_.-](?:FILE|PATH|DIR|URL|TTL|TIMEOUT|COMMAND|CMD|ENABLED?|LENGTH|METHOD)$|^PWD$|BYPASS/i
const urlWithPassword = /:\/\/[^/\s@:]{0,256}:[^/\s@]{1,256}@|\b(?:password|pwd)=[^\s$;]/i

const isPasswordName = (name: string): boolean => passwordName.test(name) && !settingName.test(name)

/** Whether a value looks like a password, by its own name, by that of a variable in it, or by its form. */
export const isPassword = (name: string, { text, substitutions }: Value): boolean =>
  (isPasswordName(name) && !/^(?:|true|false|yes|no|0|1)$/i.test(text)) ||
  substitutions.some((each) => each.end > each.start && isPasswordName(each.name)) ||
  urlWithPassword.test(text)

/** Whether a word of a command has a value from `.env`, or a password such as that of `--requirepass WORD`. */
export function isSensitiveWord(word: Value, previous: Value | undefined): boolean {
  const flags = [
    ...`${previous?.text.match(/^--[\w-]+$/) ?? ''} ${word.text}`.matchAll(/(?<![\w-])--([\w-]+)[= ]+[^\s$"-]/g),
  ]
  return (
    word.substitutions.some(({ source, start, end }) => source === 'file' && end > start) ||
    isPassword('', word) ||
    flags.some(([, name = '']) => isPasswordName(name))
  )
}
