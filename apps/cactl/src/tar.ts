/** A tar archive of a few small text files (POSIX ustar). */

export type TarFile = { readonly name: string; readonly mode: number; readonly text: string }

const blockBytes = 512

/** Returns the archive as a string, because all its content is ASCII. @param now the modification time of the files */
export const renderTar = (files: readonly TarFile[], now: Date): string =>
  `${files.map((file) => `${header(file, now)}${padded(file.text)}`).join('')}${'\0'.repeat(2 * blockBytes)}`

function header({ name, mode, text }: TarFile, now: Date): string {
  const number = (value: number, width: number): string => `${value.toString(8).padStart(width - 1, '0')}\0`
  const before = `${name.padEnd(100, '\0')}${number(mode, 8)}${number(0, 8)}${number(0, 8)}${number(text.length, 12)}${number(Math.floor(now.getTime() / 1000), 12)}`
  const after = `0${'\0'.repeat(100)}ustar\x0000`
  // The checksum is computed with its own field filled with spaces.
  const sum = [...`${before}${' '.repeat(8)}${after}`].reduce((total, character) => total + character.charCodeAt(0), 0)
  return padded(`${before}${sum.toString(8).padStart(6, '0')}\0 ${after}`)
}

const padded = (text: string): string => text.padEnd(Math.ceil(text.length / blockBytes) * blockBytes, '\0')
