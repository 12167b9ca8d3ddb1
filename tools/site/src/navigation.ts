/** The top bar and the sidebars. The guides are grouped as in docs/README.md. */
import type { Guide } from './guides.ts'
import { groupBy, type Page, titleOf } from './page.ts'
import { programs } from './reference/programs.ts'

type Link = { text: string; link: string }
type Group = { text: string; link?: string; collapsed?: boolean; items: Link[] }

/** In the shape of VitePress's theme settings. */
export type Navigation = { nav: (Link & { activeMatch?: string })[]; sidebar: Record<string, Group[]> }

/** Each group lists routes in their order. A route that ends in `/` stands for the pages in that folder. */
type Outline = Readonly<Record<string, readonly string[]>>

/** What follows the guides in their sidebar. */
const background: Outline = {
  Background: ['architecture', 'flows', 'benchmarks', 'glossary'],
  Compatibility: ['compatibility/'],
  'Design decisions': ['decisions/'],
  'File formats': ['formats/'],
  'The original programs': ['rules/'],
  Project: ['contents', 'changelog', 'contributing', 'code-index', 'releasing', 'security-policy'],
}

const libraries: Outline = {
  Start: ['libraries', 'examples/index'],
  Libraries: ['libraries/'],
  Examples: ['examples/'],
}

const inReference = (...names: string[]): readonly string[] => names.map((name) => `reference/${name}`)

const reference: Outline = {
  Reference: inReference('index'),
  Commands: inReference(...programs.flatMap(({ name, isDaemon }) => (isDaemon ? [] : name))),
  Settings: inReference(...programs.flatMap(({ name, isDaemon }) => (isDaemon ? name : []))),
  'Unit files': inReference('x-fleet', 'lint-rules'),
  APIs: inReference('http-api', 'typescript/index', 'error-codes'),
  'TypeScript modules': inReference('typescript/'),
}

const collapsed = new Set(['Compatibility', 'Design decisions', 'File formats', 'The original programs', 'Project'])

/** Where a page's title is too long for the sidebar, or says too little there. */
const shortTitles: Readonly<Record<string, string>> = {
  'reference/index': 'Overview',
  contents: 'All documents',
  'security-policy': 'Reporting a vulnerability',
}

/** @throws if a page would be in no sidebar */
export function planNavigation(pages: readonly Page[], guides: readonly Guide[], repositoryUrl: string): Navigation {
  const tasks: Outline = Object.fromEntries(
    groupBy(guides, ({ task }) => task).map(([task, group]) => [task, group.map(({ route }) => route)]),
  )
  const named = [tasks, background, libraries, reference].flatMap((outline) => Object.values(outline).flat())
  const isListed = ({ route, frontmatter }: Page): boolean =>
    frontmatter?.['layout'] !== undefined ||
    route.endsWith('/index') ||
    named.some((one) => (one.endsWith('/') ? route.startsWith(one) : route === one))
  const unlisted = pages.find((page) => !isListed(page))
  if (unlisted !== undefined) throw new Error(`${unlisted.source} is in no sidebar: give it a row in docs/README.md`)
  const pagesAt = (place: string): readonly Page[] =>
    pages.filter(({ route }) =>
      place.endsWith('/') ? route.startsWith(place) && !route.endsWith('/index') : route === place,
    )
  const linkTo = (page: Page): Link => ({
    text: shortTitles[page.route] ?? titleOf(page).replace(/^@[\w-]+\/|^Coming from /, ''),
    link: `/${page.route.replace(/\/index$/, '/')}`,
  })
  const sidebarOf = (outline: Outline): Group[] =>
    Object.entries(outline).flatMap(([text, places]) => {
      const items = places.flatMap(pagesAt).map(linkTo)
      return items.length === 0 ? [] : [{ text, items, ...(collapsed.has(text) && { collapsed: true }) }]
    })
  return {
    nav: [
      {
        text: 'Guides',
        link: '/tutorial',
        activeMatch: '^/(?!$|reference/|libraries|examples/|playground|benchmarks)',
      },
      { text: 'Libraries', link: '/libraries', activeMatch: '^/(libraries|examples/)' },
      { text: 'Reference', link: '/reference/', activeMatch: '^/reference/' },
      { text: 'Benchmarks', link: '/benchmarks' },
      { text: 'Playground', link: '/playground' },
      { text: 'Source', link: repositoryUrl },
    ],
    sidebar: {
      '/reference/': sidebarOf(reference),
      '/libraries': sidebarOf(libraries),
      '/examples/': sidebarOf(libraries),
      '/': sidebarOf({ ...tasks, ...background }),
    },
  }
}
