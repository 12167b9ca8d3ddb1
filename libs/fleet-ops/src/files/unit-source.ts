/** Where the lines of a unit are: in a file here, if it says the same, else in the text that the cluster has. */
import { createRuleLines, type Verdict } from '@cluster/scheduler'
import { hashOptions, readOptions, renderOptions } from '@cluster/unit-file'
import type { ClusterSnapshot, ListedUnit } from '../cluster/cluster-snapshot.ts'
import { siblingPath, templateOf, type UnitArgument, type UnitFiles } from './unit-argument.ts'

/** A line of a unit's text. */
export type FileLine = {
  /** Path of the file here, or the unit's name where the line is that of the cluster's text. */
  readonly file: string
  /** From 1. */
  readonly line: number
  /** The words of the file, continued lines joined. */
  readonly text: string
}

/** The text of a unit, and what to call it. */
export type UnitSource = { readonly file: string; readonly text: string }

type Content = Pick<ListedUnit, 'name' | 'options'>

/** The source of a unit with these options. */
export function sourceOf(
  { name, options }: Content,
  { path }: Pick<UnitArgument, 'path'>,
  { files }: Pick<UnitFiles, 'files'>,
): UnitSource {
  const template = templateOf(name)
  const hash = hashOptions(options)
  for (const file of [path, ...(template === undefined ? [] : [siblingPath(path, template)])]) {
    const found = files.get(file)
    if (found?.kind !== 'text') continue
    const read = readOptions(found.text)
    if (read.ok && hashOptions(read.value) === hash) return { file, text: found.text }
  }
  return storedSource({ name, options })
}

/** The text that `fleetctl cat` prints. */
export const storedSource = ({ name, options }: Content): UnitSource => ({ file: name, text: renderOptions(options) })

/** Gives the source of a unit; `undefined` for one that is not known. */
export type Sources = (unit: string) => UnitSource | undefined

/** Sources of units: of some as given, of the others as the cluster has them. */
export function sourcesIn({ units }: Pick<ClusterSnapshot, 'units'>, given: ReadonlyMap<string, UnitSource>): Sources {
  const known = new Map(given)
  return (name) => {
    const unit = units.get(name)
    const found = known.get(name) ?? (unit && storedSource(unit))
    if (found !== undefined) known.set(name, found)
    return found
  }
}

/** Finds the line that decides a verdict: one of the unit in question, or of one that it cannot be beside. */
export function createFileLines(sources: Sources): (unit: string, verdict: Verdict) => FileLine | undefined {
  const lineOf = createRuleLines((name) => sources(name)?.text)
  return (unit, verdict) => {
    const found = lineOf(unit, verdict)
    return found && { file: sources(found.unit)?.file ?? found.unit, line: found.line, text: found.text }
  }
}

/** `units/web.service:7: Conflicts=web@*.service`. */
export const fileLineText = ({ file, line, text }: FileLine): string => `${file}:${line}: ${text}`
