/**
 * Maps the YAML tree onto the schema, in document order, and reports unknown keys and wrong types.
 * docs/rules/cloud-config.md §3.3, §3.4, §11.
 */

import { goQuote } from '@cluster/go-text'
import { nearestWord } from '@cluster/prelude'
import { type CloudConfig, cloudConfigSchema, type FieldSchema, type SectionSchema } from './fields.ts'
import type { FindingReporter } from './finding.ts'
import { isYamlNull, type YamlEntry, type YamlMap, type YamlNode, type YamlScalar } from './yaml-tree.ts'

type Value = string | number | boolean | readonly string[] | Section | readonly Section[]
type Section = { [key: string]: Value }

/** Looks up the positions of sections and their fields. */
export type SourcePositions = {
  /** The line of a field. Without a key, or if the field is not set, the line of the section. */
  readonly lineOf: (section: object, key?: string) => number
  /** The line on which the text of a field starts, if that is a literal block scalar. */
  readonly textLineOf: (section: object, key: string) => number | undefined
}

type Place = Pick<YamlScalar, 'line' | 'textLine'>

export type ParsedConfig = { readonly config: CloudConfig; readonly places: SourcePositions }

/** Limits the expansion of YAML aliases, which can grow exponentially. */
const valuesMax = 200_000

/** Converts a YAML tree to a `CloudConfig`. Reports unknown, duplicate and deprecated keys, and wrong types. */
export function readConfig(root: YamlMap, report: FindingReporter): ParsedConfig {
  const reader = new Reader(report)
  const config: Section = {}
  reader.readSection(cloudConfigSchema, root, config)
  // The cast is safe: the value was built from the same schema that `CloudConfig` is derived from.
  return { config: config as CloudConfig, places: reader }
}

class Reader implements SourcePositions {
  readonly #report: FindingReporter
  readonly #places = new Map<object, { readonly line: number; readonly fields: Map<string, Place> }>()
  #valuesLeft = valuesMax

  constructor(report: FindingReporter) {
    this.#report = report
  }

  readonly lineOf = (section: object, key = ''): number =>
    this.#places.get(section)?.fields.get(key)?.line ?? this.#places.get(section)?.line ?? 1

  readonly textLineOf = (section: object, key: string) => this.#places.get(section)?.fields.get(key)?.textLine

  readSection(fields: SectionSchema, map: YamlMap, into: Section): void {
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
      if (field.deprecated !== undefined) {
        const message = `deprecated key ${goQuote(name)} (${field.deprecated})`
        this.#report.warning('deprecated-key', line, message, 'replace it')
      }
      const before = places.get(name)
      if (before !== undefined && !isMerged) this.#reportTwice(name, field, before.line, line)
      places.set(name, { line, textLine: value.kind === 'scalar' ? value.textLine : undefined })
      this.#readField(name, field, value, line, into)
    }
    for (const [key, value] of Object.entries(into)) if (isUnset(value)) delete into[key]
  }

  /** Sets a field. A value of the wrong type leaves it unchanged; null clears it. */
  #readField(name: string, field: FieldSchema, node: YamlNode, line: number, into: Section): void {
    const isNull = isYamlNull(node)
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
      if (value === undefined || !suits(field.takes, node)) {
        const [type, remedy] = expectations[field.takes]
        // Findings are logged, so never quote a password or file content.
        const respelled = /passw|content/.test(name) ? undefined : spelling(field, node)
        this.#reportType(name, type, line, respelled ?? remedy, value === undefined && !isNull)
      }
      if (value !== undefined) into[name] = value
    }
  }

  /** Reads a list item. Null becomes an empty item; an item of the wrong type is skipped. */
  #readItem(name: string, field: FieldSchema, item: YamlNode): readonly (string | Section)[] {
    if (this.#isExhausted(item.line)) return []
    if (field.takes === 'sections' && item.kind === 'map') {
      const section: Section = {}
      this.readSection(field.fields, item, section)
      return [section]
    }
    const isNull = isYamlNull(item)
    if (field.takes === 'texts') {
      if (item.kind === 'scalar' && !isNull) return [item.text]
      this.#reportType(name, 'string', item.line, 'write one text behind the “-”', !isNull)
      return isNull ? [''] : []
    }
    this.#reportType(name, 'struct', item.line, 'write keys behind the “-”, such as “- name: …”', !isNull)
    const empty: Section = {}
    this.#places.set(empty, { line: item.line, fields: new Map() })
    return isNull ? [empty] : []
  }

  #isExhausted(line: number): boolean {
    this.#valuesLeft -= 1
    if (this.#valuesLeft === -1) {
      const remedy = `keep it below ${valuesMax}, those that aliases repeat included`
      this.#report.error('too-large', line, 'the document has too many values', remedy)
    }
    return this.#valuesLeft < 0
  }

  #reportType(name: string, type: string, line: number, remedy: string, losesValue: boolean): void {
    this.#report.warning('wrong-type', line, `incorrect type for ${goQuote(name)} (want ${type})`, remedy, losesValue)
  }

  #reportTwice(name: string, { takes }: FieldSchema, before: number, line: number): void {
    const isJoined = takes === 'texts' || takes === 'sections' || takes === 'section'
    const outcome = isJoined ? 'both are joined' : 'the last one counts'
    const message = `${goQuote(name)} is already on line ${before}: ${outcome}`
    this.#report.warning('duplicate-key', line, message, 'write the key once', !isJoined)
  }

  #reportUnknown(name: string, fields: SectionSchema, value: YamlNode, line: number): void {
    this.#report.warning('unknown-key', line, `unrecognized key ${goQuote(name)}`, remedyFor(name, fields))
    if (name === 'write_files' && fields === cloudConfigSchema.coreos.fields && !isYamlNull(value)) {
      this.#report.info('misplaced-key', line, "write_files doesn't belong under coreos", 'move it to the top level')
    }
  }
}

function remedyFor(name: string, fields: SectionSchema): string {
  if (fields === cloudConfigSchema && Object.hasOwn(cloudConfigSchema.coreos.fields, name))
    return 'move it under coreos:'
  if (fields !== cloudConfigSchema && Object.hasOwn(cloudConfigSchema, name)) return 'move it to the top level'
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
} as const satisfies { readonly [takes in FieldSchema['takes']]: readonly [string, string] }

/** A hint that shows the given value in the expected type: a string rewritten as a list, or the reverse. */
function spelling({ takes }: FieldSchema, node: YamlNode): string | undefined {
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
function scalarFor(takes: FieldSchema['takes'], { text, value }: YamlScalar): Value | undefined {
  if (value.type === 'null') return undefined
  if (takes === 'text') return text
  if (takes === 'boolean') return value.type === 'boolean' ? value.value : undefined
  if (value.type !== 'integer' && value.type !== 'number') return undefined
  if (takes === 'number') return value.value
  return takes === 'integer' && Math.abs(value.value) < 2 ** 63 ? Math.trunc(value.value) : undefined
}

/** A fraction in an integer field is truncated, and reported as a wrong type. */
const suits = (takes: FieldSchema['takes'], node: YamlNode): boolean =>
  takes !== 'integer' || (node.kind === 'scalar' && node.value.type === 'integer')

const isSection = (value: Value | undefined): value is Section => typeof value === 'object' && !Array.isArray(value)

const isUnset = (value: Value): boolean =>
  value === '' || value === 0 || value === false || (typeof value === 'object' && Object.keys(value).length === 0)
