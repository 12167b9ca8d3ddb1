/** A unit on its way from the user's files to the stored text. */

import { type FolderUnit, prependCommands, type UnitOption } from '@cluster/unit-file/internal'

/** One unit file with its drop-ins: a single unit, a template, or an instance that has a file or drop-ins. */
export type Draft = FolderUnit & {
  readonly path: string
  /** The services that create its volumes, networks, images and pod. */
  readonly needs: readonly string[]
}

/** Appends `Key=value` lines to a section. */
export function withLines<Unit extends Draft>(draft: Unit, section: string, lines: readonly string[]): Unit {
  const added = lines.map((line) => {
    const equals = line.indexOf('=')
    return { section, name: line.slice(0, equals), value: line.slice(equals + 1) }
  })
  return { ...draft, options: [...draft.options, ...added] }
}

/** Adds `ExecStartPre=` commands that run before the unit's own. */
export const withFirstCommands = <Unit extends Draft>(draft: Unit, commands: readonly string[]): Unit => ({
  ...draft,
  options: prependCommands(draft.options, commands),
})

export const isFleetKey = ({ section, name }: UnitOption, key: string): boolean => section === 'X-Fleet' && name === key

/** Whether a name is that of a template or of an instance. */
export const isInstantiated = (name: string): boolean => name.includes('@')
