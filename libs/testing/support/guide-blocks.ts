import { readFileSync } from 'node:fs'

/** Marked blocks of a document in `docs`: `procedure:backup` → its text. */
export function blocksOf(document: string): ReadonlyMap<string, string> {
  const text = readFileSync(new URL(`../../../docs/${document}`, import.meta.url), 'utf8')
  const found = text.matchAll(/^```\w+ (\S+:\S+)\n(.*?)^```$/gms)
  return new Map([...found].map(([, mark = '', block = '']) => [mark, block]))
}
