/** A unit file as a flat list, and back to text as fleet writes and hashes it. Rules: docs/rules/fleet.md §2.4. */

/** One `name=value` of a unit file, as it is stored and sent: repeats and empty values stay, order is file order. */
export type UnitOption = {
  readonly section: string
  readonly name: string
  readonly value: string
}

/**
 * Renders options as a unit file: grouped by section in order of first appearance, with an empty line between
 * sections. Values are not escaped, so a value that ends in a backslash does not round-trip.
 */
export function renderOptions(options: readonly UnitOption[]): string {
  const texts = new Map<string, string>()
  // Options of a section are usually consecutive, so the map is consulted only when the section changes.
  let section: string | undefined
  let text = ''
  for (const option of options) {
    if (option.section !== section) {
      if (section !== undefined) texts.set(section, text)
      section = option.section
      text = texts.get(section) ?? `[${section}]\n`
    }
    text += `${option.name}=${option.value}\n`
  }
  if (section !== undefined) texts.set(section, text)
  return [...texts.values()].join('\n')
}
