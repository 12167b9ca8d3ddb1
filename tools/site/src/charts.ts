/** Draws two tables of docs/benchmarks.md as bar charts: the comparison with Nomad and Swarm, and the store's. */
import { blocks, cellsOf, escapeHtml } from './page.ts'

type Row = readonly string[]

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
    .replace(peers, () => draw(peers, parsePeersCharts(peers)))
    .replace(store, () => draw(store, parseStoreCharts(store)))
}

/** The header and the rows, as plain text. */
const parseRows = (table: string): readonly Row[] =>
  table
    .trimEnd()
    .split('\n')
    .filter((_, at) => at !== 1)
    .map((line) => cellsOf(line).map((cell) => cell.replaceAll(/\*\*|`/g, '')))

/** A row with nothing but a label is the subject of the rows below it, which make one chart. */
function groupBySubject(rows: readonly Row[]): readonly { readonly subject: string; readonly rows: Row[] }[] {
  const groups: { readonly subject: string; readonly rows: Row[] }[] = []
  for (const row of rows) {
    const [label = '', ...cells] = row
    const group = groups.at(-1)
    if (cells.every((cell) => cell === '')) groups.push({ subject: label, rows: [] })
    else if (group === undefined) throw new Error(`docs/benchmarks.md: the row "${label}" needs a title row above it`)
    else group.rows.push(row)
  }
  return groups
}

/** Every row with a quantity is drawn, so the charts cannot leave out a loss. */
function parsePeersCharts(table: string): readonly Chart[] {
  const [[, ...names] = [], ...allRows] = parseRows(table)
  const parseComparison = ([label = '', ...cells]: Row): Comparison => ({
    label,
    series: cells.flatMap((cell, at) =>
      cell === '–'
        ? []
        : [{ name: names[at] ?? '', isOurs: at === 0, points: cell.split(/; | \/ /).map(parseDataPoint) }],
    ),
    ...(cells.some((cell) => cell.includes(' / ')) && { captions: roles }),
  })
  return groupBySubject(allRows).map(({ subject, rows }) => ({
    title: `${subject}: lower is better`,
    comparisons: rows.filter(([label = '']) => !notQuantities.test(label)).map(parseComparison),
  }))
}

function parseStoreCharts(table: string): readonly Chart[] {
  const [[, , ...names] = [], ...allRows] = parseRows(table)
  const parseComparison = ([label = '', api = '', ours = '', other = '', ratio = '']: Row): Comparison => {
    if (api === '') throw new Error(`docs/benchmarks.md: the store's row "${label}" needs an API`)
    const series = [ours, other].map((cell, at) => ({
      name: names[at] ?? '',
      isOurs: at === 0,
      points: [parseDataPoint(cell)],
    }))
    return { label: `${label} (${api} API)`, series, ratio }
  }
  return groupBySubject(allRows).map(({ subject, rows }) => ({
    title: `${subject}: etcd's ${[...new Set(rows.map(([, api]) => api))].join(' and ')} API`,
    comparisons: rows.map(parseComparison),
  }))
}

/** `over 45` is drawn as 45, and `14 of 1,793` as that share. */
function parseDataPoint(text: string): DataPoint {
  const [, amount, total = '1', unit = ''] =
    /^(?:over )?(\d[\d.]*)(?: of (\d+)| ?([\w/%]*))$/.exec(text.replaceAll(',', '')) ?? []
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
  const direction = /(\/s|%)$/.test(series[0]?.points[0]?.text ?? '') ? 'higher is better' : 'lower is better'
  return span('direction', direction) + span(`ratio ${Number(ratio) < 1 ? 'worse' : 'better'}`, `${escapeHtml(ratio)}×`)
}
