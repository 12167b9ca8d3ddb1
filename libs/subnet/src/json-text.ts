/**
 * Reads JSON as the original flannel does: with case-insensitive names, and access to the raw text of values. Source:
 * docs/rules/flannel.md §1 (value of a lease) and §2 (address text).
 */

import { foldGoFieldName } from '@cluster/go-text'
import type { JsonValue } from '@cluster/prelude'
import { tryOrUndefined } from '@cluster/prelude'

/** One member of an object: its decoded name and its value as written, without white space around it. */
export type JsonMember = {
  readonly name: string
  readonly text: string
  /** The offset of this member in the JSON text of the object. */
  readonly at: number
}

/** The maximum nesting depth. `JSON.parse` accepts much deeper values than can be serialised again. */
export const jsonDepthMax = 100

/** Parses JSON; `undefined` if it is invalid or deeper than `jsonDepthMax`. */
export function parseJson(text: string): JsonValue | undefined {
  if (isJsonTooDeep(text)) return undefined
  return tryOrUndefined<JsonValue>(() => JSON.parse(text))
}

const token = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s"{}[\],:]+/gs

/** Whether the text has more levels than `jsonDepthMax`. */
export function isJsonTooDeep(text: string): boolean {
  // Fast path: almost no text has enough brackets to be too deep.
  let brackets = 0
  for (const bracket of ['{', '['])
    for (let at = text.indexOf(bracket); at >= 0 && brackets <= jsonDepthMax; at = text.indexOf(bracket, at + 1))
      brackets++
  if (brackets <= jsonDepthMax) return false
  let depth = 0
  for (const [word] of text.matchAll(token)) {
    if (word === '}' || word === ']') depth--
    else if ((word === '{' || word === '[') && ++depth > jsonDepthMax) return true
  }
  return false
}

/** The members of an object, in order, duplicates included. The text must be a JSON object: see `parseJson`. */
export function jsonMembers(text: string): readonly JsonMember[] {
  const members: JsonMember[] = []
  let depth = 0
  let name: string | undefined
  let [begin, start] = [0, 0]
  for (const match of text.matchAll(token)) {
    const [word] = match
    const at = match.index
    const closes = word === '}' || word === ']'
    if (depth === 1 && (word === ',' || word === '}')) {
      if (name !== undefined) members.push({ name, text: text.slice(start, at).trim(), at: begin })
      name = undefined
    } else if (depth === 1 && name === undefined) {
      name = decodedName(word)
      begin = at
    } else if (depth === 1 && word === ':') {
      start = at + 1
    }
    if (closes) depth--
    else if (word === '{' || word === '[') depth++
  }
  return members
}

function decodedName(word: string): string {
  const name = parseJson(word)
  return typeof name === 'string' ? name : ''
}

const isNamed = (name: string): ((known: string) => boolean) => {
  const folded = foldGoFieldName(name)
  return (known) => foldGoFieldName(known) === folded
}

/** The members that match one of `names`, ignoring case, in order and under that canonical name. */
export function knownJsonMembers<Name extends string>(
  text: string,
  names: readonly Name[],
): readonly (JsonMember & { readonly name: Name })[] {
  return jsonMembers(text).flatMap((member) => {
    const name = matchFieldName(names, member.name)
    return name === undefined ? [] : [{ ...member, name }]
  })
}

/** Finds the entry of `names` that matches `name`, ignoring case. */
export const matchFieldName = <Name extends string>(names: readonly Name[], name: string): Name | undefined =>
  names.find((known) => known === name) ?? names.find(isNamed(name))
