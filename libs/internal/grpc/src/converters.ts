/**
 * Converts messages between protobufjs's representation and ours. Like protobufjs's own codecs, the converters are
 * generated for each message: one loop for all messages makes every property access megamorphic, and took three times as long.
 */
import protobuf from 'protobufjs/light.js'

/** The part of a field's declaration that the converters need. */
type ConvertedField = Readonly<
  Record<'type' | 'defaultValue' | 'toWire' | 'fromWire', unknown> & Record<'isRepeated' | 'isOptional', boolean>
> & { readonly number: number }
type Fields = Readonly<Record<string, ConvertedField>>

export type Converters = Readonly<Record<'toWire' | 'fromWire', (message: object) => object>>

export function generateConverters(table: Fields): Converters {
  const toWire = protobuf.util.codegen(['input'], 'toWire')('const wire = {}; let value')
  const fromWire = protobuf.util.codegen(['wire'], 'fromWire')('if (wire.$unknowns) checkUnknowns(wire.$unknowns)')
  const scope: Record<string, unknown> = {
    hasOwn: Object.hasOwn,
    checkUnknowns: (unknowns: readonly Uint8Array[]) => checkUnknowns(table, unknowns),
  }
  fromWire('return {')
  for (const [name, { number, type, isRepeated, isOptional, ...field }] of Object.entries(table)) {
    const [to, from, absent] = [`to${number}`, `from${number}`, `default${number}`]
    Object.assign(scope, { [to]: field.toWire, [from]: field.fromWire, [absent]: field.defaultValue })
    toWire('value = input[%j]; if (value !== undefined', name)
    if (!isRepeated && !isOptional) toWire(type === 'bytes' ? '&& value.length > 0' : `&& value !== ${absent}`)
    toWire(`) wire[%j] = ${isRepeated ? `value.map(${to})` : `${to}(value)`}`, name)
    const decoded = isRepeated ? `wire[%j].map(${from})` : `${from}(wire[%j])`
    fromWire(`%j: hasOwn(wire, %j) ? ${decoded} : ${absent},`, name, name, name)
  }
  // The casts are safe: protobufjs types the generated code as `Function`.
  return {
    toWire: toWire('return wire')(scope) as Converters['toWire'],
    fromWire: fromWire('}')(scope) as Converters['fromWire'],
  }
}

/** protobufjs skips a declared field with the wrong wire type as unknown. This throws instead of returning its default. */
function checkUnknowns(table: Fields, unknowns: readonly Uint8Array[]): void {
  for (const unknown of unknowns) {
    const fieldNumber = protobuf.Reader.create(unknown).uint32() >>> 3
    const declared = Object.entries(table).find(([, { number }]) => number === fieldNumber)
    if (declared !== undefined) throw new Error(`field ${declared[0]} has the wrong wire type`)
  }
}
