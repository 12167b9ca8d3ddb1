/** Finds the text whose line numbers messages cite: the local file if it matches, else the stored unit's text. */
import type { FleetUnit } from '@cluster/fleet-api'
import type { PlacementVerdict } from '@cluster/scheduler'
import { createDecidingLineFinder } from '@cluster/scheduler/internal'
import { hashOptions, readOptions, renderOptions } from '@cluster/unit-file/internal'
import type { FleetSnapshot } from '../cluster/cluster-snapshot.ts'
import { type LineLocator, type UnitArgument, type UnitFiles, unitAndTemplatePaths } from './unit-argument.ts'

/** A line of a unit's text. */
export type FileLine = {
  /** Path of the local file, or the unit name if the line is from the stored text. */
  readonly file: string
  /** The line number, starting at 1. */
  readonly line: number
  /** The text of the line, with continuation lines joined. */
  readonly text: string
}

/** The text of a unit, and the file name to cite it by. */
export type UnitSource = { readonly file: string; readonly text: string; readonly locate?: LineLocator | undefined }

type Content = Pick<FleetUnit, 'name' | 'options'>

/** Returns the local unit file or template if it has exactly these options, otherwise the stored text. */
export function chooseUnitSource(
  { name, options }: Content,
  { path }: Pick<UnitArgument, 'path'>,
  { files }: Pick<UnitFiles, 'files'>,
): UnitSource {
  const hash = hashOptions(options)
  for (const file of unitAndTemplatePaths(path, name)) {
    const found = files.get(file)
    if (found?.kind !== 'text') continue
    const read = readOptions(found.text)
    if (read.ok && hashOptions(read.value) === hash)
      return { file, text: found.text, ...(found.locate && { locate: found.locate }) }
  }
  return storedUnitSource({ name, options })
}

/** The unit's stored text, as `fleetctl cat` prints it. */
export const storedUnitSource = ({ name, options }: Content): UnitSource => ({
  file: name,
  text: renderOptions(options),
})

/** Looks up a unit's text and file name; `undefined` for an unknown unit. */
export type UnitSourceLookup = (unit: string) => UnitSource | undefined

/** Creates a lookup that prefers the `given` sources, and falls back to the stored texts. */
export function createUnitSourceLookup(
  { units }: Pick<FleetSnapshot, 'units'>,
  given: ReadonlyMap<string, UnitSource>,
): UnitSourceLookup {
  const known = new Map(given)
  return (name) => {
    const unit = units.get(name)
    const found = known.get(name) ?? (unit && storedUnitSource(unit))
    if (found !== undefined) known.set(name, found)
    return found
  }
}

/** Creates a lookup of the unit file line behind a placement decision, which may be in a conflicting unit. */
export function createVerdictLineLookup(
  sources: UnitSourceLookup,
): (unit: string, verdict: PlacementVerdict) => FileLine | undefined {
  const lineOf = createDecidingLineFinder((name) => sources(name)?.text)
  return (unit, verdict) => {
    const found = lineOf(unit, verdict)
    if (found === undefined) return undefined
    const source = sources(found.unit)
    return source?.locate?.(found.text) ?? { file: source?.file ?? found.unit, line: found.line, text: found.text }
  }
}

/** Formats a line with its location: `units/web.service:7: Conflicts=web@*.service`. */
export const formatFileLine = ({ file, line, text }: FileLine): string => `${file}:${line}: ${text}`
