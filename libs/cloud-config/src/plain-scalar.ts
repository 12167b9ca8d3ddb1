/** Resolves the type of a plain (unquoted) YAML 1.1 scalar. docs/rules/cloud-config.md §3.2. */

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
  const [, sign = '', digits = ''] = /^([+-]?)(0x[\da-f]+|0b[01]+|0o?[0-7]+|0|[1-9]\d*)$/i.exec(text) ?? []
  if (digits !== '') {
    const value = BigInt(/^0[0-7]/.test(digits) ? `0o${digits}` : digits.toLowerCase()) * (sign === '-' ? -1n : 1n)
    if (BigInt.asIntN(64, value) === value) return { type: 'integer', value: Number(value) }
  }
  if (!/^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(text)) return { type: 'text' }
  const value = Number(text)
  return Number.isFinite(value) ? { type: 'number', value } : { type: 'text' }
}
