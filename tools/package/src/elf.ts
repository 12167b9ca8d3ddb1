/** Inspects and strips Linux programs and libraries. Format: elf(5), 64 bits, little-endian. */

/** Debian's architecture names. */
export type Architecture = 'amd64' | 'arm64'

/** The names of these architectures in Node and npm. */
export const npmArchitectures = { amd64: 'x64', arm64: 'arm64' } as const

const machines: Readonly<Record<number, Architecture>> = { 62: 'amd64', 183: 'arm64' }

/** The Debian architecture of an ELF file; `undefined` for other architectures and other files. */
export const architectureOf = (file: Buffer): Architecture | undefined =>
  file.toString('latin1', 0, 6) === '\x7fELF\x02\x01' ? machines[file.readUInt16LE(18)] : undefined

/** Strips the debug symbols, which make up a third of some libraries. */
export function withoutSymbols(file: Buffer): Buffer {
  const [at, size, count] = [Number(file.readBigUInt64LE(32)), file.readUInt16LE(54), file.readUInt16LE(56)]
  const ends = Array.from({ length: count }, (_, index) => {
    const segment = at + index * size
    return Number(file.readBigUInt64LE(segment + 8) + file.readBigUInt64LE(segment + 32))
  })
  const kept = Buffer.from(file.subarray(0, Math.max(at + size * count, ...ends)))
  // Clears the reference to the section header table, which was cut off.
  kept.writeBigUInt64LE(0n, 40)
  kept.fill(0, 60, 64)
  return kept
}

/** The minimum glibc version that the files' symbols require, such as `2.28`. */
export function minimumGlibcVersion(files: readonly Buffer[]): string {
  const minors = files.flatMap((file) => {
    const found: number[] = []
    for (let at = file.indexOf('GLIBC_2.'); at !== -1; at = file.indexOf('GLIBC_2.', at + 1)) {
      found.push(Number.parseInt(file.toString('latin1', at + 8, at + 11), 10) || 0)
    }
    return found
  })
  return `2.${Math.max(17, ...minors)}`
}
