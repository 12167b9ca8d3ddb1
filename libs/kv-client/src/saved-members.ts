/** The file in which a client remembers the store's members: a heading with the configured endpoints, then one URL a line. */

const headingFor = (endpoints: readonly string[]): string => `members of ${endpoints.toSorted().join(' ')}\n`

export const renderSavedMembers = (members: readonly string[], endpoints: readonly string[]): string =>
  `${headingFor(endpoints)}${members.join('\n')}\n`

/** The saved client URLs. None if they were saved for other endpoints, because those may belong to a different cluster. */
export function parseSavedMembers(text: string, endpoints: readonly string[]): readonly string[] {
  const heading = headingFor(endpoints)
  if (!text.startsWith(heading)) return []
  return text
    .slice(heading.length)
    .split('\n')
    .filter((url) => URL.canParse(url))
}
