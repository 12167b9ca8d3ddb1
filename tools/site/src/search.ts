/** What the search indexes, and how it ranks. VitePress indexes each section of a page as one document of MiniSearch. */
import type { DefaultTheme, MarkdownRenderer } from 'vitepress'
import type { Guide } from './guides.ts'

type Section = {
  readonly id: string
  readonly title: string
  readonly titles: readonly string[]
  readonly text: string
}

const searchOptions = {
  combineWith: 'AND',
  fuzzy: 0.1,
  boost: { description: 24, title: 4, text: 2, titles: 1 },
  /**
   * Guides rank first, then the libraries and the reference, and last the background. This function is sent to the
   * browser as text, so it can use nothing around it.
   */
  boostDocument: (id: string): number => {
    const background =
      /\/(decisions|formats)\/|\/(architecture|flows|benchmarks|changelog|contributing|code-index|releasing)\.html/
    if (background.test(id)) return 0.05
    if (/\/(typescript|compatibility)\//.test(id)) return 0.4
    // Its headings are the names of libraries, whose own pages come first.
    if (id.includes('/error-codes.html')) return 0.6
    return /\/(reference|libraries|examples)\//.test(id) ? 0.8 : 1
  },
} as const

/** The opening section of each guide is also found by its title and its description in docs/README.md. */
export function configureSearch(guides: readonly Guide[], base: string): DefaultTheme.LocalSearchOptions {
  // VitePress passes `fields` on to MiniSearch, although its types omit it. Only the build calls `extractField`.
  const options = {
    fields: Object.keys(searchOptions.boost),
    extractField: (section: Section, field: string): string => {
      if (field !== 'description') return Reflect.get(section, field)
      const guide = guides.find(({ route }) => section.id.startsWith(`${base}${route}.html`))
      return guide === undefined || section.titles.length > 0 ? '' : `${section.title} ${guide.description}`
    },
  }
  return { _render: renderForSearch, miniSearch: { options, searchOptions } }
}

/**
 * The browser loads the whole index, so it holds only what users look for: of the TypeScript API the names and their
 * descriptions, and nothing of the original programs' rules.
 */
function renderForSearch(
  source: string,
  environment: { relativePath: string },
  markdown: Pick<MarkdownRenderer, 'render'>,
): string {
  const { relativePath } = environment
  if (/^(rules\/|(index|contents|coming-from\/index)\.md)/.test(relativePath)) return ''
  if (!relativePath.startsWith('reference/typescript/')) return markdown.render(source, environment)
  const prose = source.replaceAll(/^(`{3,})[\s\S]*?^\1|^(\||#{4,} |<p class="defined-in").*/gm, '')
  return markdown.render(prose, environment)
}
