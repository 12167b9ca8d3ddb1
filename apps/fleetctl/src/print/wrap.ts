/** Word wrapping with a hanging indent. */

/**
 * Wraps the text at spaces and appends a newline. A word longer than the line is not split.
 *
 * @param width terminal width; if absent, nothing is wrapped, so that piped output can be searched by line
 */
export function wrapText(
  text: string,
  { width, indent = '', hanging = indent }: { width?: number | undefined; indent?: string; hanging?: string },
): string {
  if (width === undefined || indent.length + text.length <= width) return `${indent}${text}\n`
  const lines: string[] = []
  let line = indent
  let isEmpty = true
  for (const word of text.split(' ')) {
    if (!isEmpty && line.length + 1 + word.length > width) {
      lines.push(line)
      line = hanging
      isEmpty = true
    }
    line += isEmpty ? word : ` ${word}`
    isEmpty = false
  }
  return [...lines, line].map((each) => `${each}\n`).join('')
}
