/** How a demonstration shows what a program printed. */

/** Indents a line by two columns. Tabs are expanded to spaces first, so that table columns stay aligned. */
export function indented(line: string): string {
  const cells = line.split('\t')
  const text = cells.map((cell, index) =>
    index === cells.length - 1 ? cell : cell + ' '.repeat(8 - (cell.length % 8)),
  )
  return `  ${text.join('')}`.trimEnd().concat('\n')
}

export const formatSeconds = (ms: number, digits = 1): string => (ms / 1000).toFixed(digits)
