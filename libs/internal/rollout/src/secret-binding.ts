/**
 * Binds the texts of a revision to versions of secrets. A new value is then a new text: it rolls like any change, and
 * only for the units that name it. Binding replaces an earlier binding.
 */
import { getOrCreate } from '@cluster/prelude'
import {
  findNeededLogins,
  isLoginSecret,
  loginAssignmentOf,
  mayRunContainers,
  readFleetSettings,
  readOptionsOrEmpty,
  renderOptions,
  type SecretReference,
  secretSetsDirectory,
  secretsPlaceholder,
  type UnitOption,
} from '@cluster/unit-file/internal'
import { sha256Hex } from './build/encoding.ts'
import type { Revision, RevisionGroup } from './revision.ts'

/** The secrets of an application that hold now, by name. `only` has `KEY=VALUE` pairs. */
export type SecretVersions = ReadonlyMap<string, { readonly version: number; readonly only: readonly string[] }>

/** A secret that a text of a group names. */
export type GroupSecret = SecretReference & { readonly group: RevisionGroup }

const named = new WeakMap<Revision, readonly GroupSecret[]>()

/** The secrets that the texts of a revision name, each once for a group. */
export const revisionSecrets = (revision: Revision | undefined): readonly GroupSecret[] =>
  revision === undefined ? [] : getOrCreate(named, revision, () => revision.groups.flatMap(groupSecrets))

function groupSecrets(group: RevisionGroup): readonly GroupSecret[] {
  const texts = [group.text, ...(group.instances ?? []).flatMap(({ text }) => text ?? [])]
  const all = texts.flatMap((text) => (text.includes('Secret') ? secretsOf(readOptionsOrEmpty(text)) : []))
  return [...new Map(all.map((secret) => [secret.name, { ...secret, group }])).values()]
}

/** The value of `SecretSet=`: it depends on names and versions alone, and so tells nothing about a value. */
export const secretSetOf = (application: string, secrets: readonly SecretReference[]): string =>
  sha256Hex(new TextEncoder().encode([application, ...secrets.map(renderReference).sort()].join('\n')))

/** Whether binding may change a revision: it names secrets, or may need the login of a registry. */
export const mayNeedSecrets = (revision: Revision | undefined): boolean =>
  revisionSecrets(revision).length > 0 || (revision?.groups.some(({ text }) => mayRunContainers(text)) ?? false)

/**
 * The revision with the versions that hold now. A name that `versions` lacks stays without a version. Each unit also gets
 * the registry logins that it needs.
 */
export const bindSecrets = (revision: Revision, application: string, versions: SecretVersions): Revision =>
  rewriteTexts(revision, (given) => {
    const options = withLogins(withoutSecretBinding(given), [...versions.keys()].filter(isLoginSecret))
    const secrets = namesOf(options).map((name) => ({ name, version: versions.get(name)?.version }))
    if (secrets.length === 0) return options
    const set = secretSetOf(application, secrets)
    const only = [...new Set(secrets.flatMap(({ name }) => versions.get(name)?.only ?? []))].sort()
    const directory = `${secretSetsDirectory}/${set}`
    const others = options.filter((option) => !isSetting(option, 'Secret'))
    return [
      ...others.map((option) => ({ ...option, value: option.value.replaceAll(secretsPlaceholder, directory) })),
      ...secrets.map((secret) => setting('Secret', renderReference(secret))),
      ...only.map((pair) => setting('SecretOnly', pair)),
      setting('SecretSet', set),
    ]
  })

const loginAssignment = loginAssignmentOf(secretsPlaceholder)

function withLogins(options: readonly UnitOption[], logins: readonly string[]): readonly UnitOption[] {
  const needed = findNeededLogins(options, logins).map((name) => setting('Secret', name))
  return needed.length === 0
    ? options
    : [...options, { section: 'Service', name: 'Environment', value: loginAssignment }, ...needed]
}

/** The options without the lines and paths that depend on the versions of secrets, except the user's `Secret=`. */
export function withoutSecretBinding(options: readonly UnitOption[]): readonly UnitOption[] {
  const set = options.findLast((option) => isSetting(option, 'SecretSet'))?.value
  const restore = (value: string) => value.replaceAll(`${secretSetsDirectory}/${set}`, () => secretsPlaceholder)
  return options
    .filter((option) => !isSetting(option, 'SecretSet') && !isSetting(option, 'SecretOnly'))
    .map((option) => (set === undefined ? option : { ...option, value: restore(option.value) }))
    .filter(
      (option) => option.value !== loginAssignment && !(isSetting(option, 'Secret') && isLoginSecret(option.value)),
    )
}

function rewriteTexts(revision: Revision, change: (options: readonly UnitOption[]) => readonly UnitOption[]): Revision {
  const rewrite = (text: string): string => {
    const options = text.includes('Secret') || mayRunContainers(text) ? readOptionsOrEmpty(text) : []
    const changed = change(options)
    return [...options, ...changed].some(isSecretSetting) ? renderOptions(changed) : text
  }
  const groups = revision.groups.map((group) => {
    const instances = group.instances?.map((each) => ({ ...each, text: each.text && rewrite(each.text) }))
    return { ...group, text: rewrite(group.text), instances }
  })
  return { ...revision, groups }
}

const secretsOf = (options: readonly UnitOption[]) => readFleetSettings('unit.service', options).secrets
const namesOf = (options: readonly UnitOption[]) => [...new Set(secretsOf(options).map(({ name }) => name))].sort()
const renderReference = ({ name, version }: SecretReference) => (version === undefined ? name : `${name}@${version}`)
const isSetting = (option: UnitOption, name: string): boolean => option.section === 'X-Fleet' && option.name === name
const isSecretSetting = ({ section, name }: UnitOption): boolean => section === 'X-Fleet' && name.startsWith('Secret')
const setting = (name: string, value: string): UnitOption => ({ section: 'X-Fleet', name, value })
