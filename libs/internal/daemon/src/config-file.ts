/**
 * Parses the INI-like format of fleet.conf, keeping line numbers (docs/rules/fleet.md §9). Only lines before the first
 * `[section]` count; `#` and `;` start a comment line; a trailing `\` joins the next line.
 */

export type ConfigEntry = {
  /** The option's name, in lower case. */
  readonly key: string
  /** The value without its quotes; undefined for a line that has only a key. */
  readonly value: string | undefined
  /** Line of the key, from 1. */
  readonly line: number
}

export type ConfigProblem = { readonly line: number; readonly message: string }

export type ConfigFile = {
  readonly entries: readonly ConfigEntry[]
  /** Syntax errors, which should keep the daemon from starting. */
  readonly problems: readonly ConfigProblem[]
  /** Lines that are valid but probably not intended. */
  readonly warnings: readonly ConfigProblem[]
}

export function parseConfigFile(text: string): ConfigFile {
  const entries: ConfigEntry[] = []
  const problems: ConfigProblem[] = []
  const warnings: ConfigProblem[] = []
  for (const { line, text: joined } of logicalLines(text)) {
    if (joined.startsWith('[')) {
      warnings.push({
        line,
        message: `everything from ${joined.slice(0, 80)} on is not read: only lines ahead of sections count`,
      })
      break
    }
    const [, name = '', , value] = /^([^=]*?)(\s*=\s*(.*))?$/s.exec(joined) ?? []
    const key = name.toLowerCase()
    if (!/^[\w.-]+$/.test(key)) {
      const shown = joined.replace(/(password).+/is, '$1…').slice(0, 80)
      problems.push({ line, message: `expected key = "value", found ${JSON.stringify(shown)}` })
      continue
    }
    if (entries.some((entry) => entry.key === key))
      warnings.push({ line, message: `${key} is set again; this value wins` })
    const quote = value?.[0]
    const isQuoted = quote === '"' || quote === "'"
    if (value !== undefined && isQuoted && (value.length < 2 || !value.endsWith(quote))) {
      problems.push({ line, message: `the ${quote} of ${key} is not closed on this line` })
      continue
    }
    entries.push({ key, value: isQuoted ? value?.slice(1, -1) : value, line })
  }
  return { entries, problems, warnings }
}

/** Drops comments and blank lines and joins continuations. Each result has the number of its first physical line. */
function logicalLines(text: string): readonly { line: number; text: string }[] {
  const lines: { line: number; text: string }[] = []
  let open: { line: number; text: string } | undefined
  const physical = text.replace(/^\uFEFF/, '').split('\n')
  for (const [index, raw] of physical.entries()) {
    const trimmed = raw.trim()
    if (open === undefined && (trimmed === '' || /^[#;]/.test(trimmed))) continue
    const continues = trimmed.endsWith('\\')
    const content = continues ? trimmed.slice(0, -1).trimEnd() : trimmed
    open = open === undefined ? { line: index + 1, text: content } : { ...open, text: open.text + content }
    if (continues && index < physical.length - 1) continue
    lines.push(open)
    open = undefined
  }
  return lines
}
