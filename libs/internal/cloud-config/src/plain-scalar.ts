/** Resolves the type of a plain (unquoted) YAML 1.1 scalar. docs/rules/cloud-config.md §3.2. */
import { parseGoInteger } from '@cluster/go-text'

export type ScalarValue =
  | { readonly type: 'null' }
  | { readonly type: 'boolean'; readonly value: boolean }
  | { readonly type: 'integer' | 'number'; readonly value: number }
  | { readonly type: 'text' }

export function readPlainScalar(text: string): ScalarValue {
  if (/^(~|null|Null|NULL)?$/.test(text)) return { type: 'null' }
  if (/^(y|Y|yes|Yes|YES|true|True|TRUE|on|On|ON)$/.test(text)) return { type: 'boolean', value: true }
  if (/^(n|N|no|No|NO|false|False|FALSE|off|Off|OFF)$/.test(text)) return { type: 'boolean', value: false }
  if (/^[+-]?\.(inf|Inf|INF)$/.test(text)) return { type: 'number', value: text.startsWith('-') ? -Infinity : Infinity }
  if (/^\.(nan|NaN|NAN)$/.test(text)) return { type: 'number', value: NaN }
  return /^[-+.\d]/.test(text) ? readNumber(text.startsWith('.') ? text : text.replaceAll('_', '')) : { type: 'text' }
}

function readNumber(text: string): ScalarValue {
  const integer = parseGoInteger(text)
  if (integer !== undefined) return { type: 'integer', value: Number(integer) }
  if (!/^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(text)) return { type: 'text' }
  const value = Number(text)
  return Number.isFinite(value) ? { type: 'number', value } : { type: 'text' }
}
