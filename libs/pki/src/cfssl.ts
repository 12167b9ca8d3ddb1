/**
 * Reads and writes cfssl's JSON formats (CSR files, signing profiles and command output), so that its users can keep
 * their files.
 */

import { parseGoDuration } from '@cluster/go-text'
import * as v from 'valibot'
import type { Subject } from './authority.ts'
import { isAttributeType } from './distinguished-name.ts'
import { malformedError, notAllowedError, PkiError } from './errors.ts'
import { type KeyType, keyTypes } from './key.ts'
import type { Profile } from './profile.ts'

const text = v.optional(v.string(), '')

const requestSchema = v.object({
  CN: text,
  hosts: v.optional(v.nullable(v.array(v.string()))),
  key: v.optional(v.object({ algo: v.string(), size: v.optional(v.number(), 0) })),
  names: v.optional(v.nullable(v.array(v.object({ C: text, ST: text, L: text, O: text, OU: text }))), []),
  ca: v.optional(v.object({ expiry: text })),
})

/** The content of a cfssl `csr.json`. It can be passed to `createCsr`, `issueCertificate` and `createAuthority`. */
export type CfsslRequest = {
  readonly subject: Subject
  readonly names: readonly string[]
  readonly keyType: KeyType
  /** The lifetime of a CA, from `ca.expiry`. */
  readonly lifetimeMs?: number | undefined
}

/** Parses a cfssl `csr.json`. @throws `pki/malformed`, `pki/weak-key` */
export function readCfsslRequest(json: string): CfsslRequest {
  const { CN, hosts, key, names, ca } = read(requestSchema, json, 'a request of cfssl')
  const attributes = [...(names ?? []), { CN }].flatMap((name) => Object.entries(name))
  return {
    subject: attributes.flatMap(([kind, value]) => (isAttributeType(kind) && value !== '' ? [[kind, value]] : [])),
    names: (hosts ?? []).filter((host) => host !== ''),
    keyType: key === undefined ? 'ecdsa-p256' : keyTypeOf(key.algo, key.size),
    lifetimeMs: ca?.expiry ? durationOf(ca.expiry) : undefined,
  }
}

const profileSchema = v.object({
  usages: v.optional(v.array(v.string()), []),
  expiry: text,
  ca_constraint: v.optional(v.object({ is_ca: v.optional(v.boolean(), false) })),
})
const configSchema = v.object({
  signing: v.object({ default: profileSchema, profiles: v.optional(v.record(v.string(), profileSchema), {}) }),
})

/**
 * A profile from a `ca-config.json`. Without a name it is the default one.
 *
 * @throws `pki/malformed`; `pki/not-allowed` if there is no such profile, or if it is for something else than TLS
 */
export function readCfsslProfile(json: string, name?: string | undefined): Profile {
  const { signing } = read(configSchema, json, 'a configuration of cfssl')
  const found = name === undefined ? signing.default : signing.profiles[name]
  const called = name === undefined ? 'the default profile' : `the profile ${name}`
  if (found === undefined)
    throw notAllowedError(`there is no profile ${name}`, `choose one of ${Object.keys(signing.profiles).join(', ')}`)
  if (found.ca_constraint?.is_ca === true)
    throw notAllowedError(`${called} makes authorities`, 'make an intermediate instead')
  const purposes = (['server', 'client'] as const).filter((purpose) => found.usages.includes(`${purpose} auth`))
  if (purposes.length === 0)
    throw new PkiError('pki/not-allowed', `${called} is neither for servers nor for clients`, {
      hint: 'choose another profile, or add "server auth" or "client auth" to its usages',
    })
  return { purposes, lifetimeMs: durationOf(found.expiry || signing.default.expiry || '8760h') }
}

/** The output of `cfssl gencert` and `cfssl genkey`, as PEM texts. A missing field is an empty string. */
export type CfsslOutput = { readonly cert: string; readonly key: string; readonly csr: string }

/** Renders JSON that `cfssljson -bare NAME` can split into files. */
export const renderCfsslOutput = ({ cert, csr, key }: CfsslOutput): string => `${JSON.stringify({ cert, csr, key })}\n`

function read<Schema extends v.GenericSchema>(schema: Schema, json: string, what: string): v.InferOutput<Schema> {
  let value: unknown
  try {
    value = JSON.parse(json)
  } catch (cause) {
    // Drop the SyntaxError: its message quotes the input, which may contain a private key.
    throw malformedError(`this is not JSON; expected ${what}`, cause instanceof SyntaxError ? undefined : cause)
  }
  // valibot would accept an array as an object whose optional fields are all missing.
  const result = v.safeParse(schema, Array.isArray(value) ? undefined : value)
  if (result.success) return result.output
  const places = result.issues.map((issue) => `${v.getDotPath(issue) ?? 'the whole'} should be ${issue.expected}`)
  throw malformedError(`this is not ${what}: ${places.join('; ')}`)
}

function keyTypeOf(algorithm: string, size: number): KeyType {
  const defaultSize = algorithm === 'rsa' ? 2048 : 256
  const name =
    algorithm === 'ed25519' ? algorithm : `${algorithm}-${algorithm === 'ecdsa' ? 'p' : ''}${size || defaultSize}`
  const found = keyTypes.find((type) => type === name)
  if (found !== undefined) return found
  throw new PkiError('pki/weak-key', `${algorithm} keys of ${size} bits are not made here`, {
    hint: 'use "algo": "ecdsa" with "size": 256, or "rsa" with 2048, 3072 or 4096',
  })
}

function durationOf(duration: string): number {
  const ms = parseGoDuration(duration)
  if (ms === undefined || ms <= 0) throw malformedError(`${JSON.stringify(duration)} is no time span like "8760h"`)
  return ms
}
