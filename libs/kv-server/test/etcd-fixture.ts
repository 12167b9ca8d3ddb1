/** The files of a real etcd; the fixture says how they were made. */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'

function readFixture(name: string): ReadonlyMap<string, Buffer> {
  const { files }: { readonly files: Readonly<Record<string, string>> } = JSON.parse(
    readFileSync(new URL(`fixtures/${name}.json`, import.meta.url), 'utf8'),
  )
  return new Map(Object.entries(files).map(([path, text]) => [path, gunzipSync(Buffer.from(text, 'base64'))]))
}

export const etcdFiles = readFixture('etcd-3.5')
/** The directories `a` and `b`. */
export const restoredFiles = readFixture('etcdutl-restore')

export const etcdSnapshot: Buffer = etcdFiles.get('snapshot.db') ?? Buffer.of()
