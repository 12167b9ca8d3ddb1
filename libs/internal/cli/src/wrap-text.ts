/**
 * Wraps the text at spaces and appends a newline. A word longer than the line is not split.
 *
 * @param width terminal width; if absent, nothing is wrapped, so that piped output can be searched by line
 * @param hanging the indent of the second and later lines
 */
export function wrapText(
  text: string,
  { width, indent = '', hanging = indent }: { width?: number | undefined; indent?: string; hanging?: string },
): string {
  if (width === undefined) return `${indent}${text}\n`
  const [first, ...words] = text.split(' ')
  let wrapped = ''
  let line = `${indent}${first}`
  for (const word of words) {
    const fits = line.length + 1 + word.length <= width
    if (!fits) wrapped += `${line}\n`
    line = fits ? `${line} ${word}` : `${hanging}${word}`
  }
  return `${wrapped}${line}\n`
}
