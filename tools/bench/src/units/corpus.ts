/** The benchmark's input: the recorded corpus if it exists next to the repository, else this host's unit files. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'

export type Corpus = {
  /** Where the files are from, for the report. */
  readonly name: string
  readonly files: readonly Uint8Array[]
}

const installed = ['/usr/lib/systemd/system', '/usr/lib/systemd/user']
const suffix = /\.(service|socket|timer|target|mount|automount|path|slice|swap|device|scope)$/

/** Reads the recorded corpus, or else the installed unit files; `undefined` if there are neither. */
export function findCorpus(root: string): Corpus | undefined {
  const recorded = join(root, '../shared/vectors/corpus/files')
  if (existsSync(recorded)) return { name: 'the recorded corpus', files: filesIn(recorded) }
  const files = installed.filter((folder) => existsSync(folder)).flatMap(filesIn)
  return files.length === 0 ? undefined : { name: 'the units installed here', files }
}

const filesIn = (folder: string): readonly Uint8Array[] =>
  readdirSync(folder)
    .map((name) => join(folder, name))
    .filter((path) => suffix.test(path) && statSync(path, { throwIfNoEntry: false })?.isFile() === true)
    .map((path) => new Uint8Array(readFileSync(path)))
