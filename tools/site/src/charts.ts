/** Draws two tables of docs/benchmarks.md as bar charts: the comparison with Nomad and Swarm, and the store's. */
import { blocks, cellsOf, escapeHtml } from './page.ts'

/** A figure without a value, such as "yes", gets no bar. */
type DataPoint = { readonly text: string; readonly value: number | undefined }

type Series = { readonly name: string; readonly isOurs: boolean; readonly points: readonly DataPoint[] }

/** One row of a table. The points of each series stand side by side, in columns. */
type Comparison = {
  readonly label: string
  readonly series: readonly Series[]
  /** The names of columns that show one quantity, and so share a scale. Without them, each column has its own. */
  readonly captions?: readonly string[]
  /** Above 1, ours is better. */
  readonly ratio?: string
}

type Chart = { readonly title: string; readonly comparisons: readonly Comparison[] }

/** Units that one row may mix. */
const scales: Readonly<Record<string, number>> = { ms: 1e-3, KB: 1e3, MB: 1e6, GB: 1e9 }

/** The meaning of `a / b / c` in a cell of the comparison. */
const roles = ['leader', 'other server', 'worker']

/** Rows of the comparison whose numbers are no quantities. */
const notQuantities = /^(?:version|exit codes)/

/**
 * Puts the charts where their tables are, and folds each table below its charts. The first table is the one that
 * `npm run bench -- peers` prints. The store's has a column "API".
 */
export function withCharts(markdown: string): string {
  const tables = markdown.match(/^(?:\|.*\n)+/gm) ?? []
  const [peers] = tables
  const store = tables.find((table) => parseRows(table)[0]?.[1] === 'API')
  if (peers === undefined || !parseRows(peers)[0]?.includes('Nomad'))
    throw new Error('docs/benchmarks.md: the first table is not the one that `npm run bench -- peers` prints')
  if (store === undefined) throw new Error('docs/benchmarks.md: no table has the column "API", as the store\'s must')
  const draw = (table: string, charts: readonly Chart[]): string =>
    blocks(...charts.map(renderChart), `::: details All figures as a table\n${table}:::\n`)
  return markdown
    .replace(peers, () => draw(peers, [parsePeersChart(peers)]))
    .replace(store, () => draw(store, parseStoreCharts(store)))
}

/** The header and the rows, as plain text. */
const parseRows = (table: string): readonly (readonly string[])[] =>
  table
    .trimEnd()
    .split('\n')
    .filter((_, at) => at !== 1)
    .map((line) => cellsOf(line).map((cell) => cell.replaceAll(/\*\*|`/g, '')))

/** Every row with a quantity is drawn, so the chart cannot leave out a loss. */
function parsePeersChart(table: string): Chart {
  const [[, ...names] = [], ...rows] = parseRows(table)
  const comparisons = rows
    .filter(([label = '']) => !notQuantities.test(label))
    .map(([label = '', ...cells]) => ({
      label,
      series: cells.flatMap((cell, at) =>
        cell === '–'
          ? []
          : [{ name: names[at] ?? '', isOurs: at === 0, points: cell.split(/; | \/ /).map(parseDataPoint) }],
      ),
      ...(cells.some((cell) => cell.includes(' / ')) && { captions: roles }),
    }))
  return { title: 'Lower is better', comparisons }
}

/** A row with nothing but a label starts a chart. */
function parseStoreCharts(table: string): readonly Chart[] {
  const [[, , ...names] = [], ...rows] = parseRows(table)
  const charts: { readonly subject: string; readonly apis: Set<string>; readonly comparisons: Comparison[] }[] = []
  for (const [label = '', api = '', ours = '', other = '', ratio = ''] of rows) {
    if (ours === '') {
      charts.push({ subject: label, apis: new Set(), comparisons: [] })
      continue
    }
    const chart = charts.at(-1)
    if (chart === undefined || api === '')
      throw new Error(`docs/benchmarks.md: the store's row "${label}" needs an API, and a title row above it`)
    const series = [ours, other].map((cell, at) => ({
      name: names[at] ?? '',
      isOurs: at === 0,
      points: [parseDataPoint(cell)],
    }))
    chart.apis.add(api)
    chart.comparisons.push({ label: `${label} (${api} API)`, series, ratio })
  }
  return charts.map(({ subject, apis, comparisons }) => ({
    title: `${subject}: ${[...apis].join(' and ')} API`,
    comparisons,
  }))
}

/** `over 45` is drawn as 45, and `14 of 1,793` as that share. */
function parseDataPoint(text: string): DataPoint {
  const [, amount, total = '1', unit = ''] =
    /^(?:over )?(\d[\d.]*)(?: of (\d+)| ?([\w/]*))$/.exec(text.replaceAll(',', '')) ?? []
  if (amount === undefined || total === '0') return { text, value: undefined }
  return { text, value: (Number(amount) * (scales[unit] ?? 1)) / Number(total) }
}

const span = (className: string, html: string): string => `<span class="${className}">${html}</span>`

/** The CSS width that fits the longest of these texts. */
const widthOf = (texts: readonly string[]): string => `${Math.max(...texts.map(({ length }) => length)) + 1}ch`

function renderChart({ title, comparisons }: Chart): string {
  const names = comparisons.flatMap(({ series }) => series.map(({ name }) => name))
  const heading = `<p class="chart-title">${escapeHtml(title)}</p>`
  return `<div class="chart" style="--name-width:${widthOf(names)}">${heading}${comparisons.map(renderComparison).join('')}</div>`
}

function renderComparison(comparison: Comparison): string {
  const { label, series, captions } = comparison
  const all = series.flatMap(({ points }) => points)
  const renderPoint = ({ text, value }: DataPoint, column: number): string => {
    const rivals = captions === undefined ? series.flatMap(({ points }) => points[column] ?? []) : all
    const longest = Math.max(...rivals.map((rival) => rival.value ?? 0)) || 1
    const bar = value === undefined ? '' : `<span style="width:${((100 * value) / longest).toFixed(1)}%"></span>`
    return span('figure', span('amount', escapeHtml(text)) + span('track', bar))
  }
  const line = (kind: string, name: string, cells: readonly string[]): string =>
    `<div class="series ${kind}" style="--amount-width:${widthOf(all.map(({ text }) => text))}">${span('name', escapeHtml(name))}${cells.join('')}</div>`
  const captionCells = captions?.map((caption) => span('figure', caption))
  const lines = [
    captionCells === undefined ? '' : line('captions', '', captionCells),
    ...series.map(({ name, isOurs, points }) => line(isOurs ? 'ours' : 'other', name, points.map(renderPoint))),
  ]
  return `<div class="comparison"><p>${span('label', escapeHtml(label))}${renderRatio(comparison)}</p>${lines.join('')}</div>`
}

function renderRatio({ series, ratio }: Comparison): string {
  if (!ratio) return ''
  const direction = series[0]?.points[0]?.text.endsWith('/s') ? 'higher is better' : 'lower is better'
  return span('direction', direction) + span(`ratio ${Number(ratio) < 1 ? 'worse' : 'better'}`, `${escapeHtml(ratio)}×`)
}
