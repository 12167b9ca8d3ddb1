/** The guides, as the tables of docs/README.md list them. The sidebar and the search follow that one list. */
import { cellsOf } from './page.ts'

export type Guide = {
  readonly route: string
  /** The heading above its table. */
  readonly task: string
  /** What it covers, in the words that a reader would search for. */
  readonly description: string
}

/** The guides in the order of the document. */
export const parseGuides = (contents: string): readonly Guide[] =>
  contents.split(/^## /m).flatMap((section) => {
    const [task = '', ...lines] = section.split('\n')
    return lines.map(cellsOf).flatMap(([page = '', description = '']) => {
      const [, route] = /^\[.*\]\((.*)\.md\)$/.exec(page) ?? []
      return route === undefined ? [] : [{ route, task, description }]
    })
  })
