/**
 * Maps the YAML tree onto the schema, in document order, and reports unknown keys and wrong types.
 * docs/rules/cloud-config.md §3.3, §3.4, §11.
 */
import { goQuote } from '@cluster/go-text'
import { nearestWord } from '@cluster/prelude'
import { type CloudConfig, documentFields, type Field, type Fields } from './fields.ts'
import type { Report } from './finding.ts'
import type { YamlEntry, YamlMap, YamlNode, YamlScalar } from './yaml-tree.ts'

type Value = string | number | boolean | readonly string[] | Section | readonly Section[]
type Section = { [key: string]: Value }

/** The position of a value in the document. */
export type Place = Pick<YamlScalar, 'line' | 'textLine'>

/** Looks up the positions of sections and their fields. */
export type Places = {
  readonly lineOf: (section: object) => number
  /** The place of a field; that of the section, if the field is not set. */
  readonly of: (section: object, key: string) => Place
}

export type ParsedConfig = { readonly config: CloudConfig; readonly places: Places }

/** Limits the expansion of YAML aliases, which can grow exponentially. */
const valuesMax = 200_000

/** Reads a document, and reports each key or value that is ignored or does not mean what it appears to. */
export function readConfig(root: YamlMap, report: Report): ParsedConfig {
  const reader = new Reader(report)
  const config: Section = {}
  reader.readSection(documentFields, root, config)
  // The only cast: the reader follows the fields that the type is made of.
  return { config: config as CloudConfig, places: reader }
}

class Reader implements Places {
  readonly #report: Report
  readonly #places = new Map<object, { readonly line: number; readonly fields: Map<string, Place> }>()
  #valuesLeft = valuesMax

  constructor(report: Report) {
    this.#report = report
  }

  lineOf(section: object): number {
    return this.#places.get(section)?.line ?? 1
  }

  of(section: object, key: string): Place {
    return this.#places.get(section)?.fields.get(key) ?? { line: this.lineOf(section) }
  }

  readSection(fields: Fields, map: YamlMap, into: Section): void {
    const places = this.#places.get(into)?.fields ?? new Map<string, Place>()
    this.#places.set(into, { line: map.line, fields: places })
    for (const { key, line, value, isMerged } of map.entries) {
      if (this.#isExhausted(line)) return
      const name = key.replaceAll('-', '_')
      const field = Object.hasOwn(fields, name) ? fields[name] : undefined
      if (field === undefined) {
        this.#reportUnknown(name, fields, value, line)
        continue
      }
      if (field.deprecated !== undefined)
        this.#report({
          line,
          severity: 'warning',
          kind: 'deprecated-key',
          message: `deprecated key ${goQuote(name)} (${field.deprecated})`,
          remedy: 'replace it',
        })
      const before = places.get(name)
      if (before !== undefined && !isMerged) this.#reportTwice(name, field, before.line, line)
      places.set(name, { line, textLine: value.kind === 'scalar' ? value.textLine : undefined })
      this.#readField(name, field, value, line, into)
    }
    for (const [key, value] of Object.entries(into)) if (isUnset(value)) delete into[key]
  }

  /** Sets a field. A value of the wrong type leaves it unchanged; null clears it. */
  #readField(name: string, field: Field, node: YamlNode, line: number, into: Section): void {
    const isNull = node.kind === 'scalar' && node.value.type === 'null'
    if (isNull) delete into[name]
    const held = into[name]
    if (field.takes === 'section' && node.kind === 'map') {
      const section: Section = isSection(held) ? held : {}
      this.readSection(field.fields, node, section)
      into[name] = section
    } else if ((field.takes === 'sections' || field.takes === 'texts') && node.kind === 'list') {
      const read = node.items.flatMap((item, index) => this.#readItem(`${name}[${index}]`, field, item))
      into[name] = [...(Array.isArray(held) ? held : []), ...read]
    } else {
      const value = node.kind === 'scalar' ? scalarFor(field.takes, node) : undefined
      if (value === undefined || !suits(field.takes, node))
        this.#reportType(name, field, node, line, value === undefined && !isNull ? loss : {})
      if (value !== undefined) into[name] = value
    }
  }

  /** Reads a list item. Null becomes an empty item; an item of the wrong type is skipped. */
  #readItem(name: string, field: Field, item: YamlNode): readonly (string | Section)[] {
    if (this.#isExhausted(item.line)) return []
    const isNull = item.kind === 'scalar' && item.value.type === 'null'
    if (field.takes === 'sections' && (item.kind === 'map' || isNull)) {
      const section: Section = {}
      if (item.kind === 'map') this.readSection(field.fields, item, section)
      else {
        this.#places.set(section, { line: item.line, fields: new Map() })
        this.#reportItem(name, 'struct', item.line)
      }
      return [section]
    }
    if (field.takes === 'texts' && item.kind === 'scalar') {
      if (isNull) this.#reportItem(name, 'string', item.line)
      return [isNull ? '' : item.text]
    }
    this.#reportItem(name, field.takes === 'texts' ? 'string' : 'struct', item.line, loss)
    return []
  }

  #isExhausted(line: number): boolean {
    this.#valuesLeft -= 1
    if (this.#valuesLeft === -1)
      this.#report({
        line,
        severity: 'error',
        kind: 'too-large',
        message: 'the document has too many values',
        remedy: `keep it below ${valuesMax}, those that aliases repeat included`,
      })
    return this.#valuesLeft < 0
  }

  #reportType(name: string, field: Field, node: YamlNode, line: number, more: Partial<typeof loss>): void {
    const [type, remedy] = expectations[field.takes]
    this.#report({
      line,
      severity: 'warning',
      kind: 'wrong-type',
      message: `incorrect type for ${goQuote(name)} (want ${type})`,
      // Findings are logged, so never quote a password or file content.
      remedy: /passw|content/.test(name) ? remedy : (spelling(field, node) ?? remedy),
      ...more,
    })
  }

  #reportItem(name: string, type: 'string' | 'struct', line: number, more: Partial<typeof loss> = {}): void {
    this.#report({
      line,
      severity: 'warning',
      kind: 'wrong-type',
      message: `incorrect type for ${goQuote(name)} (want ${type})`,
      remedy: type === 'string' ? 'write one text behind the “-”' : 'write keys behind the “-”, such as “- name: …”',
      ...more,
    })
  }

  #reportTwice(name: string, field: Field, before: number, line: number): void {
    const isList = field.takes === 'texts' || field.takes === 'sections'
    const isJoined = isList || field.takes === 'section'
    const outcome = isJoined ? 'both are joined' : 'the last one counts'
    this.#report({
      line,
      severity: 'warning',
      kind: 'duplicate-key',
      message: `${goQuote(name)} is already on line ${before}: ${outcome}`,
      remedy: 'write the key once',
      ...(!isJoined && loss),
    })
  }

  #reportUnknown(name: string, fields: Fields, value: YamlNode, line: number): void {
    const warning = { line, severity: 'warning', kind: 'unknown-key' } as const
    this.#report({ ...warning, message: `unrecognized key ${goQuote(name)}`, remedy: remedyFor(name, fields) })
    const isNull = value.kind === 'scalar' && value.value.type === 'null'
    if (name === 'write_files' && fields === documentFields.coreos.fields && !isNull)
      this.#report({
        line,
        severity: 'info',
        kind: 'misplaced-key',
        message: "write_files doesn't belong under coreos",
        remedy: 'move it to the top level',
      })
  }
}

function remedyFor(name: string, fields: Fields): string {
  if (fields === documentFields && Object.hasOwn(documentFields.coreos.fields, name)) return 'move it under coreos:'
  if (fields !== documentFields && Object.hasOwn(documentFields, name)) return 'move it to the top level'
  const near = nearestWord(name, Object.keys(fields))
  return near === undefined ? 'remove it: it has no effect' : `write ${near}`
}

/** For each type of field: Go's type name, as in coreos-cloudinit's messages, and a remedy. */
const expectations = {
  text: ['string', 'write one text'],
  integer: ['int', 'write a whole number without quotes and without a unit'],
  number: ['float64', 'write a number without quotes and without a unit'],
  boolean: ['bool', 'write true or false without quotes'],
  texts: ['[]string', 'write a list, each text on a line of its own behind “- ”'],
  section: ['struct', 'write keys below it, indented'],
  sections: ['[]struct', 'write a list, each item behind “- ”'],
} as const satisfies { readonly [takes in Field['takes']]: readonly [string, string] }

/** Suggests the same value in the expected shape: a string for a list, or a list for a string. */
function spelling({ takes }: Field, node: YamlNode): string | undefined {
  if (takes === 'texts' && node.kind === 'scalar' && node.text !== '' && node.text.length < 60)
    return `write a list: [${node.text.split(/\s*,\s*/).join(', ')}]`
  if (takes !== 'text' || node.kind === 'scalar') return undefined
  const parts = node.kind === 'list' ? node.items.map(textOf) : node.entries.map(partOf)
  return parts.length > 0 && parts.length < 10 && !parts.includes(undefined)
    ? `write one text: "${parts.join(',')}"`
    : undefined
}

const textOf = (node: YamlNode): string | undefined =>
  node.kind === 'scalar' && /^[^"\\\s]{1,60}$/.test(node.text) ? node.text : undefined

const partOf = ({ key, value }: YamlEntry): string | undefined =>
  textOf(value) === undefined ? undefined : `${key}=${textOf(value)}`

/** Converts a scalar to the field's type; `undefined` if it does not fit. */
function scalarFor(takes: Field['takes'], { text, value }: YamlScalar): Value | undefined {
  if (value.type === 'null') return undefined
  if (takes === 'text') return text
  if (takes === 'boolean') return value.type === 'boolean' ? value.value : undefined
  if (value.type !== 'integer' && value.type !== 'number') return undefined
  if (takes === 'number') return value.value
  return takes === 'integer' && Math.abs(value.value) < 2 ** 63 ? Math.trunc(value.value) : undefined
}

/** A fraction in an integer field is truncated, and reported as a wrong type. */
const suits = (takes: Field['takes'], node: YamlNode): boolean =>
  takes !== 'integer' || (node.kind === 'scalar' && node.value.type === 'integer')

const isSection = (value: Value | undefined): value is Section => typeof value === 'object' && !Array.isArray(value)

const isUnset = (value: Value): boolean =>
  value === '' || value === 0 || value === false || (typeof value === 'object' && Object.keys(value).length === 0)

const loss = { losesValue: true } as const
