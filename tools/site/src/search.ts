/** What the search indexes, and how it ranks. VitePress indexes each section of a page as one document of MiniSearch. */
import type { MarkdownRenderer } from 'vitepress'
import { escapeHtml } from './page.ts'

export const searchOptions = {
  combineWith: 'AND',
  fuzzy: 0.1,
  /**
   * Guides rank first, and the opening of a guide above the sections of others. Then come the libraries and the
   * reference, and last the background. This function is sent to the browser as text, so it can use nothing around it.
   */
  boostDocument: (id: string, _term: string, section?: Record<string, unknown>): number => {
    const background =
      /\/(decisions|formats)\/|\/(architecture|flows|benchmarks|changelog|contributing|code-index|releasing)\.html/
    if (background.test(id)) return 0.05
    if (/\/(typescript|compatibility)\//.test(id)) return 0.3
    if (/\/(reference|libraries|examples)\/|\/(glossary|security-policy)\.html/.test(id)) return 0.6
    const parents = section?.['titles']
    return Array.isArray(parents) && parents.length === 0 ? 3 : 1
  },
} as const

/**
 * The browser loads the whole index, so it holds only what users look for: of the TypeScript API the names and their
 * descriptions, and nothing of the original programs' rules. The opening of a guide also gets its description.
 */
export function renderForSearch(
  source: string,
  environment: { relativePath: string; frontmatter?: Record<string, unknown> },
  markdown: Pick<MarkdownRenderer, 'render'>,
): string {
  const { relativePath } = environment
  if (/^(rules\/|(index|contents)\.md)/.test(relativePath)) return ''
  const indexed = relativePath.startsWith('reference/typescript/')
    ? source.replaceAll(/^(`{3,})[\s\S]*?^\1|^(\||#{4,} |<p class="defined-in").*/gm, '')
    : source
  const html = markdown.render(indexed, environment)
  // Rendering has filled in the frontmatter.
  const description = escapeHtml(String(environment.frontmatter?.['description'] ?? ''))
  return html.replace('</h1>', () => `</h1>${description}\n`)
}
