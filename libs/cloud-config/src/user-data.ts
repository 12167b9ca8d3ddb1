/** Detects the format of user-data. docs/rules/cloud-config.md §2. */
import { isJsonObject, type JsonValue } from '@cluster/go-text'

export type UserDataKind = 'empty' | 'cloud-config' | 'script' | 'ignition' | 'unrecognized'

export function recognizeUserData(text: string): UserDataKind {
  if (text === '') return 'empty'
  if (text.startsWith('#!')) return 'script'
  // Leading white space makes coreos-cloudinit ignore the document and its SSH keys; here it is only a warning (trap
  // 3).
  if (/^\s*#cloud-config[^\S\n]*(\n|$)/.test(text)) return 'cloud-config'
  return isIgnition(text) ? 'ignition' : 'unrecognized'
}

function isIgnition(text: string): boolean {
  const json = parseJson(text)
  if (!isJsonObject(json)) return false
  const { ignition, ignitionVersion } = json
  return Number.isInteger(ignitionVersion) || (isJsonObject(ignition) && typeof ignition['version'] === 'string')
}

function parseJson(text: string): JsonValue | undefined {
  try {
    const value: JsonValue = JSON.parse(text)
    return value
  } catch {
    return undefined
  }
}
