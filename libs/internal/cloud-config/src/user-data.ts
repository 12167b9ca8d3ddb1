/** Detects the format of user-data. docs/rules/cloud-config.md §2. */
import * as v from 'valibot'

/** The format of user-data. Only `cloud-config` is a YAML document; Ignition is recognized but not supported. */
export type UserDataKind = 'empty' | 'cloud-config' | 'script' | 'ignition' | 'unrecognized'

export function recognizeUserData(text: string): UserDataKind {
  if (text === '') return 'empty'
  if (text.startsWith('#!')) return 'script'
  // White space before the header is accepted, with a warning. coreos-cloudinit would ignore the whole user-data.
  if (/^\s*#cloud-config[^\S\n]*(\n|$)/.test(text)) return 'cloud-config'
  return v.safeParse(ignitionConfig, text).success ? 'ignition' : 'unrecognized'
}

/** Ignition's first specification has `ignitionVersion`, and the later ones have `ignition.version`. */
const ignitionConfig = v.pipe(
  v.string(),
  v.parseJson(),
  v.union([
    v.object({ ignitionVersion: v.pipe(v.number(), v.integer()) }),
    v.object({ ignition: v.object({ version: v.string() }) }),
  ]),
)
