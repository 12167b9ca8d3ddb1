import { readFileSync } from 'node:fs'

/** Extracts the marked blocks of a document in `docs`, as a map from marker (`procedure:backup`) to text. */
export function readMarkedBlocks(document: string): ReadonlyMap<string, string> {
  const text = readFileSync(new URL(`../../../docs/${document}`, import.meta.url), 'utf8')
  const found = text.matchAll(/^```\w+ (\S+:\S+)\n(.*?)^```$/gms)
  return new Map([...found].map(([, mark = '', block = '']) => [mark, block]))
}
