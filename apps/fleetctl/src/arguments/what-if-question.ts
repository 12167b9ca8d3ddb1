/** The question of `fleetctl what-if`, from the words of a person. */

import type { FlagValues } from '@cluster/cli'
import type { WhatIfQuestion } from '@cluster/fleet-ops'
import { err, nearestWords, ok, type Result } from '@cluster/prelude'
import { metadataRemarks } from '@cluster/scheduler'

/** What can be asked about. */
export const subjects = ['drain', 'lose', 'add-machine', 'add', 'remove', 'edit'] as const

/** The question with machines and units as they were named. */
export type NamedQuestion =
  | Extract<WhatIfQuestion, { kind: 'drain' | 'lose' | 'lose-sets' | 'add-machine' }>
  | { readonly kind: 'add' | 'remove' | 'edit'; readonly units: readonly string[] }

/** What is wrong with the words, and a command line that is right. */
export type WrongQuestion = { readonly message: string; readonly example: string }

/** The largest set that `--any` takes; the number of sets grows with this power of the number of machines. */
const anyMax = 3
const machinesMax = 10_000

/** The question that the words ask. */
export function parseQuestion(args: readonly string[], flags: FlagValues): Result<NamedQuestion, WrongQuestion> {
  const [word, ...names] = args
  const subject = subjects.find((each) => each === word)
  if (word === undefined) return wrong(`Say what happens: ${subjects.join(', ')}`, 'lose 1a000000')
  if (subject === undefined) {
    const near = subjects.find((each) => nearestWords(word, [each]).length > 0) ?? 'lose'
    return wrong(`${word} is none of ${subjects.join(', ')}`, exampleOf[near])
  }
  const stray = strayFlag(subject, flags)
  if (stray !== undefined) return wrong(`--${stray} does not go with ${subject}`, exampleOf[subject])
  switch (subject) {
    case 'add-machine':
      return parseAddMachine(names, flags)
    case 'lose':
      return flags.given('any') || flags.given('by') ? parseSets(names, flags) : someOf(subject, names, 'machines')
    case 'drain':
      return someOf(subject, names, 'machines')
    case 'add':
    case 'remove':
    case 'edit':
      if (names.length === 0) return wrong(`Name units to ${subject}`, exampleOf[subject])
      return ok({ kind: subject, units: names })
    default:
      return subject satisfies never
  }
}

const exampleOf: Readonly<Record<(typeof subjects)[number], string>> = {
  drain: 'drain 1a000000',
  lose: 'lose --any 2',
  'add-machine': 'add-machine --metadata disk=ssd',
  add: 'add units/web.service',
  remove: 'remove web.service',
  edit: 'edit units/web.service',
}

const wrong = (message: string, example: string): Result<never, WrongQuestion> => err({ message, example })

function someOf(
  kind: 'drain' | 'lose',
  machines: readonly string[],
  what: string,
): Result<NamedQuestion, WrongQuestion> {
  return machines.length === 0 ? wrong(`Name ${what} to ${kind}`, exampleOf[kind]) : ok({ kind, machines })
}

const ownFlags: Readonly<Record<string, (typeof subjects)[number]>> = {
  any: 'lose',
  by: 'lose',
  metadata: 'add-machine',
  count: 'add-machine',
}

const strayFlag = (subject: string, flags: FlagValues): string | undefined =>
  Object.keys(ownFlags).find((name) => flags.given(name) && ownFlags[name] !== subject)

function parseSets(names: readonly string[], flags: FlagValues): Result<NamedQuestion, WrongQuestion> {
  if (names.length > 0) return wrong('Name machines, or give --any or --by, not both', exampleOf.lose)
  if (flags.given('any') && flags.given('by')) return wrong('Give one of --any and --by', exampleOf.lose)
  if (flags.given('any')) {
    const count = flags.number('any')
    if (count < 1 || count > anyMax) return wrong(`--any takes 1 to ${anyMax} machines, not ${count}`, exampleOf.lose)
    return ok({ kind: 'lose-sets', which: { kind: 'any', count } })
  }
  const by = flags.text('by')
  const [key = '', ...values] = by.split('=')
  if (key === '') return wrong('--by takes a key of metadata, such as zone, or zone=eu-1a', 'lose --by zone')
  const value = values.join('=')
  return ok({ kind: 'lose-sets', which: { kind: 'metadata', key, value: values.length === 0 ? undefined : value } })
}

function parseAddMachine(names: readonly string[], flags: FlagValues): Result<NamedQuestion, WrongQuestion> {
  const { 'add-machine': example } = exampleOf
  if (names.length > 0) return wrong(`A new machine has no ID yet: leave ${names.join(' ')} out`, example)
  const count = flags.given('count') ? flags.number('count') : 1
  if (count < 1 || count > machinesMax) return wrong(`--count takes 1 to ${machinesMax}, not ${count}`, example)
  const metadata: [string, string][] = []
  for (const pair of flags.text('metadata').split(',')) {
    const at = pair.indexOf('=')
    if (pair === '') continue
    if (at < 1) return wrong(`--metadata takes KEY=VALUE, not ${pair}`, example)
    metadata.push([pair.slice(0, at), pair.slice(at + 1)])
  }
  const [remark] = metadataRemarks(flags.text('metadata'))
  if (remark !== undefined) return wrong(`--metadata: ${remark}`, example)
  return ok({ kind: 'add-machine', count, metadata: Object.fromEntries(metadata) })
}
