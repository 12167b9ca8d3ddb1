/** Parses the flags and arguments that several commands share. */

import { randomBytes } from 'node:crypto'
import { choiceFlag, type FlagValues, type Invocation, integerFlag, stringFlag } from '@cluster/cli'
import { type KeyType, PkiError, type Subject } from '@cluster/pki'
import { keyTypes } from '@cluster/pki/internal'

/** A flag whose help lists its choices. */
export const listedChoiceFlag = <Choice extends string>(title: string, choices: readonly Choice[], initial: Choice) =>
  choiceFlag({ choices, default: initial, placeholder: 'VALUE', help: `${title}: ${choices.join(', ')}` })

export const keyFlags = {
  keyType: listedChoiceFlag('Kind of key', keyTypes, 'ecdsa-p256'),
  keyBits: integerFlag({ help: 'The same as --key-type rsa-N' }),
}

export const subjectFlags = {
  organization: stringFlag({ placeholder: 'NAME', default: 'etcd-ca', help: 'Organization in the certificate' }),
  country: stringFlag({ placeholder: 'CODE', help: 'Country in the certificate' }),
}

export const lifetimeFlags = {
  days: integerFlag({ help: 'Valid for so many days' }),
  years: integerFlag({ help: 'Valid for so many years' }),
}

export const reportFormatFlag = listedChoiceFlag('Output format', ['text', 'json'], 'text')

export const dayMs = 24 * 60 * 60 * 1000

/** The NAME argument of a command. */
export function nameArgument(args: readonly string[]): string {
  const [name] = args
  if (name === undefined) throw new PkiError('pki/invalid-name', 'One host name must be provided.')
  return name
}

/** The lifetime from `--days` and `--years` in milliseconds, or undefined if neither is given. */
export function lifetimeFromFlags({ flags, given }: Invocation<typeof lifetimeFlags>): number | undefined {
  if (!given.days && !given.years) return undefined
  const days = flags.days + flags.years * 365
  if (days <= 0) throw new PkiError('pki/not-allowed', `a certificate for ${days} days would never be valid`)
  return days * dayMs
}

/** The key type. `--key-bits` comes from etcd-ca, which made only RSA keys, so it implies RSA. */
export function keyTypeFromFlags({ flags, given }: Invocation<typeof keyFlags>): KeyType {
  const type = given.keyBits ? `rsa-${flags.keyBits}` : flags.keyType
  const known = keyTypes.find((name) => name === type)
  if (known === undefined)
    throw new PkiError('pki/weak-key', `keys of the kind ${type} are not made`, {
      hint: 'give --key-bits 2048, 3072 or 4096',
    })
  return known
}

/** The error for an existing file, worded as in etcd-ca. Commands throw it before they prompt for a passphrase. */
export const alreadyExistsError = (what: string): PkiError =>
  new PkiError('pki/exists', `${what} has existed!`, { hint: 'choose another name or depot, or move the files away' })

/** A subject with the country and organization from the flags, and `name` as the common name. */
export function subjectFromFlags(flags: FlagValues<typeof subjectFlags>, name: string): Subject {
  const country = flags.country
  return [...(country === '' ? [] : ([['C', country]] as const)), ['O', flags.organization], ['CN', name]]
}

/** The common name of a new CA. The date and a random suffix keep CAs distinguishable. */
export const newCaCommonName = (now: Date): string =>
  `root ${now.toISOString().slice(0, 10)} ${randomBytes(2).toString('hex')}`
