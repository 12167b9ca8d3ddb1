/** Finds lines of a unit file, so that error messages can quote them. */
import {
  anyMachine,
  expandSpecifiers,
  parseExecLine,
  parseUnitName,
  readSections,
  type SystemdAssignment,
} from '@cluster/unit-file'

/** The assignments of a unit file, with their line numbers. */
export type UnitLines = {
  /** The last effective assignment to any of the keys, in any section; undefined if there is none. */
  readonly find: (...keys: readonly string[]) => UnitLine | undefined
  /** All assignments to the keys in file order, except those that a later empty assignment resets. */
  readonly all: (...keys: readonly string[]) => readonly UnitLine[]
  /** The command at `index` of a key such as `ExecStart=`, counted in execution order. */
  readonly command: (key: string, index: number) => { readonly line: UnitLine; readonly path: string } | undefined
  /** A line whose value contains `word`. A requirement such as `Requires=db.service` is preferred over an ordering. */
  readonly mentioning: (word: string) => UnitLine | undefined
  readonly at: (line: number) => UnitLine | undefined
}

export type UnitLine = {
  readonly key: string
  /** The value, with the specifiers expanded that depend only on the unit name. */
  readonly value: string
  /** The line for display, truncated if long: `line 4: ExecStart=/usr/bin/web --port 80`. */
  readonly text: string
}

const lineLengthMax = 160

export function readUnitLines(unitName: string, text: string): UnitLines {
  const name = parseUnitName(unitName)
  const events = name.ok ? readSections({ text }, name.value.type).events : []
  const assignments = events.flatMap((event) => (event.kind === 'assignment' ? [event.assignment] : []))
  const lineOf = (assignment: SystemdAssignment): UnitLine => ({
    key: assignment.key,
    value: expandName(unitName, assignment.value),
    text: renderLine(assignment.keyAt.line, assignment.key, assignment.value),
  })

  const inForce = (keys: readonly string[]): readonly SystemdAssignment[] => {
    const found = assignments.filter(({ key }) => keys.includes(key))
    // An empty assignment resets all earlier ones.
    return found.filter(
      ({ key, value }, index) =>
        value !== '' && !found.slice(index).some((later) => later.key === key && later.value === ''),
    )
  }
  return {
    find: (...keys) => inForce(keys).map(lineOf).at(-1),
    all: (...keys) => inForce(keys).map(lineOf),
    command: (key, index) => {
      const commands = inForce([key]).flatMap((assignment) =>
        parseExecLine(assignment.value, (word) => ({ ok: true, value: expandName(unitName, word) })).commands.map(
          ({ path }) => ({ assignment, path }),
        ),
      )
      const found = commands[index]
      return found && { line: lineOf(found.assignment), path: found.path }
    },
    mentioning: (word) => {
      const all = assignments.filter(({ value }) =>
        expandName(unitName, value)
          .split(/[\s,]+/)
          .includes(word),
      )
      const found = all.find(({ key }) => /^(Requires|Requisite|BindsTo)$/.test(key)) ?? all[0]
      return found && lineOf(found)
    },
    at: (line) => {
      const found = assignments.find((assignment) => assignment.line === line || assignment.keyAt.line === line)
      if (found !== undefined) return lineOf(found)
      // systemd's parser skipped this line, so quote it from the raw text.
      const [, key, value] = /^\s*([^\s=]+)\s*=(.*)$/.exec(text.split(/\r?\n/)[line - 1] ?? '') ?? []
      return key === undefined || value === undefined ? undefined : { key, value, text: renderLine(line, key, value) }
    },
  }
}

/** Expands the specifiers that depend only on the unit name and leaves the others as written. */
const expandName = (unitName: string, text: string): string =>
  text.replace(/%(.)/gs, (written, specifier: string) => {
    const expanded = /[nNpPiIjJf%]/.test(specifier) ? expandSpecifiers(unitName, written, anyMachine) : undefined
    return expanded?.ok === true ? expanded.value : written
  })

function renderLine(line: number, key: string, value: string): string {
  const text = `line ${line}: ${key}=${value.replace(/\s+/g, ' ')}`
  return text.length > lineLengthMax ? `${text.slice(0, lineLengthMax - 1)}…` : text
}
