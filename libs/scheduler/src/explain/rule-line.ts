/** Finds the `[X-Fleet]` line of a unit file that explains why a machine cannot run the unit. */

import { getOrCreate } from '@cluster/prelude'
import { parseUnitFile } from '@cluster/unit-file'
import { type FleetRequirements, matchGlob, readRequirements } from '@cluster/unit-file/internal'
import type { PlacementSettings } from '../model.ts'
import { readPlacementSettings } from '../placement-settings.ts'
import type { PlacementVerdict } from '../rules/verdict.ts'

/** The `[X-Fleet]` line of a unit file that decides whether a machine can run a unit. */
export type DecidingUnitFileLine = {
  /** The unit whose file has the line: the one that is explained, or the one that it conflicts with. */
  readonly unit: string
  /** Line number, starting at 1. */
  readonly line: number
  /** The line as written, with continuation lines joined: `Conflicts=web@*.service`. */
  readonly text: string
}

/** Returns the text of a unit file, or `undefined` if it is not available. */
export type UnitTextLookup = (unit: string) => string | undefined

/**
 * Creates a function that finds the unit file line behind a placement verdict; each file is parsed once. It returns
 * `undefined` if no line causes the verdict (`fits`, `machine-gone`, `cordoned`), or if the file's text is missing.
 */
export function createDecidingLineFinder(
  textOf: UnitTextLookup,
): (unit: string, verdict: PlacementVerdict) => DecidingUnitFileLine | undefined {
  const files = new Map<string, readonly StatedLine[]>()
  const linesOf = (unit: string) => getOrCreate(files, unit, () => statedLines(unit, textOf(unit) ?? ''))
  return (unit, verdict) => {
    const rule = ruleOf(unit, verdict)
    return rule && linesOf(rule.unit).find(({ states }) => rule.isStatedBy(states))?.at
  }
}

type StatedLine = { readonly at: DecidingUnitFileLine; readonly states: Stated }
type Stated = FleetRequirements & Partial<PlacementSettings>

/** The `[X-Fleet]` lines of a unit file, each with the requirements that it states. */
const statedLines = (unit: string, text: string): readonly StatedLine[] =>
  parseUnitFile(text).blocks.flatMap((block) => {
    if (block.kind !== 'assignment' || block.section !== 'X-Fleet') return []
    const options = [{ section: 'X-Fleet', name: block.key, value: block.value }]
    const states = { ...readRequirements(unit, options), ...readPlacementSettings(unit, options) }
    return [{ at: { unit, line: block.line, text: block.text }, states }]
  })

/** Renders a line with its location: `web.service:7: Conflicts=web@*.service`. */
export const renderDecidingLine = ({ unit, line, text }: DecidingUnitFileLine): string => `${unit}:${line}: ${text}`

type Rule = { readonly unit: string; readonly isStatedBy: (stated: Stated) => boolean }

function ruleOf(unit: string, verdict: PlacementVerdict): Rule | undefined {
  switch (verdict.kind) {
    case 'machine-id':
      return { unit, isStatedBy: ({ machineId }) => machineId === verdict.required }
    case 'metadata':
      return { unit, isStatedBy: ({ metadata }) => verdict.missing.some(({ key }) => metadata.has(key)) }
    case 'label':
      return {
        unit,
        isStatedBy: ({ machineLabels = [] }) => machineLabels.some((pair) => verdict.missing.includes(pair)),
      }
    case 'secret-only':
      return { unit, isStatedBy: ({ secretOnly = [] }) => secretOnly.some((pair) => verdict.missing.includes(pair)) }
    case 'peer-missing':
      return { unit, isStatedBy: ({ machineOf }) => machineOf.includes(verdict.peer) }
    case 'conflict':
      return verdict.declaredBy === 'this-unit'
        ? globRule('conflicts', unit, verdict.unit)
        : globRule('conflicts', verdict.unit, unit)
    case 'replace':
      return verdict.direction === 'replaces'
        ? globRule('replaces', unit, verdict.unit)
        : globRule('replaces', verdict.unit, unit)
    case 'home':
      return { unit: verdict.unit, isStatedBy: ({ sticky }) => sticky === true }
    case 'port':
      return { unit, isStatedBy: ({ ports = [] }) => ports.includes(verdict.port) }
    case 'resource':
      return { unit, isStatedBy: ({ needs = {} }) => Object.hasOwn(needs, verdict.resource) }
    case 'max-per':
      return { unit, isStatedBy: ({ maxPer }) => maxPer?.[verdict.key] === verdict.limit }
    case 'filter':
    case 'avoided':
    case 'fits':
    case 'cordoned':
    case 'machine-gone':
      return undefined
    default:
      return verdict satisfies never
  }
}

const globRule = (option: 'conflicts' | 'replaces', unit: string, matched: string): Rule => ({
  unit,
  isStatedBy: (requirements) => requirements[option].some((glob) => matchGlob(glob, matched)),
})
