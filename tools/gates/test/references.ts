/** What comments and documents refer to, and whether it is there. Pure: documents and paths are given. */
import { posix } from 'node:path'

/** What a document has that can be referred to. */
export type Targets = {
  /** As GitHub makes them of headings, and those of `<a name="…">`. */
  readonly anchors: ReadonlySet<string>
  /** Numbers of headings: `6.3`. */
  readonly sections: ReadonlySet<string>
}

const withoutCode = (markdown: string): string =>
  markdown.replaceAll(/^( *)(`{3,}).*?^\1\2/gms, '').replaceAll(/(`+)(?!`).*?(?<!`)\1(?!`)/g, '')

export function targetsOf(markdown: string): Targets {
  const text = markdown.replaceAll(/^( *)(`{3,}).*?^\1\2/gms, '')
  const headings = [...text.matchAll(/^#{1,6} +(.+?) *$/gm)].map(([, heading = '']) => heading)
  const anchors = new Set([...text.matchAll(/<a name="([^"]+)">/g)].map(([, name = '']) => name))
  for (const heading of headings) {
    const words = heading.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1').toLowerCase()
    const anchor = words.replaceAll(/[^\p{L}\p{M}\p{N}\p{Pc} -]/gu, '').replaceAll(' ', '-')
    let unique = anchor
    for (let count = 1; anchors.has(unique); count += 1) unique = `${anchor}-${count}`
    anchors.add(unique)
  }
  const sections = headings.flatMap((heading) => /^(\d+(?:\.\d+)*)\.? /.exec(heading)?.[1] ?? [])
  return { anchors, sections: new Set(sections) }
}

export type Repository = {
  /** Paths of all files and folders, from the root. */
  readonly paths: ReadonlySet<string>
  /** What can be referred to, by path of the document. */
  readonly documents: ReadonlyMap<string, Targets>
}

/** Relative links of a document that lead to no file, or to no heading of it. */
export function deadLinks(path: string, markdown: string, { paths, documents }: Repository): readonly string[] {
  const links = [...withoutCode(markdown).matchAll(/\]\(([^)\s]+)\)/g)].map(([, link = '']) => link)
  return links.filter((link) => {
    if (/^[a-z]+:/.test(link)) return false
    const [file = '', anchor] = link.split('#')
    const target = file === '' ? path : posix.join(posix.dirname(path), file).replace(/\/$/, '')
    if (!paths.has(target)) return true
    return anchor !== undefined && documents.get(target)?.anchors.has(anchor) === false
  })
}

/**
 * Tests that a document cites, and that do not exist. A citation is a link to a source file whose text is the title of
 * a test in double quotes, as the source spells it: `["refuses %s"](../libs/internal/http/test/tls.test.ts)`.
 *
 * @param sources the text of each source file, by its path from the root
 */
export function deadTestCitations(path: string, markdown: string, sources: ReadonlyMap<string, string>): string[] {
  const cited = [...markdown.replaceAll(/`\[["^].*?`/g, '').matchAll(/\["(.+?)"\]\(([^)\s]+)\)/g)]
  return cited.flatMap(([, title = '', link = '']) => {
    const source = sources.get(posix.join(posix.dirname(path), link)) ?? ''
    return testTitlesOf(source).includes(title) ? [] : [`${link}: ${title}`]
  })
}

/**
 * The first argument of `it(`, `test(` and `describe(`, also after a table or a condition: `it.each(…)(`. And the `name`
 * of a case `{ name, run }`, as in the suites that run on the lab's machines.
 */
const testTitlesOf = (source: string): readonly string[] =>
  [
    ...source.matchAll(/(?:\b(?:it|test|describe)(?:\.concurrent)?|\))\(\s*(['"`])((?:\\.|(?!\1).)+)\1,/g),
    ...source.matchAll(/\bname: (['"`])((?:\\.|(?!\1).)+)\1,\s+(?:async )?run\b/g),
  ].map(([, , title = '']) => title.replaceAll(/\\(.)/g, '$1'))

/** Footnotes of a document that are used but not defined, or defined but not used. */
export function unmatchedFootnotes(markdown: string): readonly string[] {
  const marks = [...withoutCode(markdown).matchAll(/^\[\^(?<defined>[\w-]+)\]:|\[\^(?<used>[\w-]+)\]/gm)]
  const namesOf = (group: string) => new Set(marks.flatMap(({ groups }) => groups?.[group] ?? []))
  const [defined, used] = [namesOf('defined'), namesOf('used')]
  return [...used, ...defined].filter((name) => used.has(name) !== defined.has(name))
}

/**
 * What a text can cite: a document or a recorded case by its path from the root; sections of other people's documents,
 * which are passed over; sections and traps, `docs/rules/fleet.md §6.3, traps 15 and 31`, of the page named last. A path
 * in quotes is the program's own affair.
 */
const citations = new RegExp(
  [
    /(?<![\w./{}$'-])(?<path>[a-z][\w-]*(?:\/[\w.-]+)*\/[\w-]+\.md|tools\/vectors\/sets\/[\w./-]+\.json)/,
    /(?:RFC \d+|dissertation) §[\d.]+(?:, §[\d.]+)*/,
    /§(?<section>\d+(?:\.\d+)*)/,
    /\btraps? (?<traps>\d+(?:(?:,| and| to)+ \d+)*)/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'gi',
)

/**
 * Citations in code, or in the text of a document, that lead nowhere.
 *
 * @param page the page of rules that is meant before one is named: a page means itself
 */
export function deadCitations(text: string, { paths, documents }: Repository, page?: string): readonly string[] {
  const dead: string[] = []
  let rules = page
  // A comment goes on behind the mark of its next line.
  for (const { 0: cited, groups = {} } of text.replaceAll(/\n\s*(?:\*|\/\/) /g, ' ').matchAll(citations)) {
    const { path, section, traps } = groups
    if (path !== undefined) {
      if (!paths.has(path)) dead.push(path)
      if (path.startsWith('docs/rules/')) rules = path
      continue
    }
    const targets = documents.get(rules ?? '')
    const isThere =
      (section === undefined || targets?.sections.has(section) === true) &&
      (traps?.match(/\d+/g) ?? []).every((trap) => targets?.anchors.has(`trap-${trap}`) === true)
    if (!isThere) dead.push(`${rules ?? 'no page of docs/rules named before'}: ${cited}`)
  }
  return dead
}
