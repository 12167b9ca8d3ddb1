/** Copies of the built kvd that differ from it in a line or two: a later release, or one with a bug. */
import { cpSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { kvdBuildFolder } from './member.ts'

export type BundleEdit = (bundle: string) => string

/** Raises `formatVersion` of a source file. In the bundle, a comment with its path stands before each file. */
export const bumpFormatVersion =
  (source: string, by: number): BundleEdit =>
  (bundle) =>
    bundle.replace(
      new RegExp(`(^// \\S*/${source}\\n(?:(?!// ).*\\n)*?.*\\bformatVersion\\d* = )(\\d+)`, 'm'),
      (_, before, version) => `${before}${Number(version) + by}`,
    )

/** Copies the kvd build below `parent`, applies the edits, and returns the folder of the copy. */
export function createPatchedBuild(parent: string, ...edits: readonly BundleEdit[]): string {
  const folder = mkdtempSync(join(parent, 'build-'))
  cpSync(kvdBuildFolder, folder, { recursive: true })
  for (const [number, edit] of edits.entries()) {
    let isChanged = false
    for (const file of ['kvd.cjs', 'kvd-worker.cjs'].map((name) => join(folder, name))) {
      const before = readFileSync(file, 'utf8')
      const after = edit(before)
      isChanged ||= after !== before
      writeFileSync(file, after)
    }
    if (!isChanged) throw new Error(`edit ${number + 1} finds nothing to change in ${kvdBuildFolder}`)
  }
  return folder
}
