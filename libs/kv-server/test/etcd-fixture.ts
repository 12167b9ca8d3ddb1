/** The files of a real etcd; the fixture says how they were made. */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'

const fixture: { readonly files: Readonly<Record<string, string>> } = JSON.parse(
  readFileSync(new URL('fixtures/etcd-3.5.json', import.meta.url), 'utf8'),
)

export const etcdFiles: ReadonlyMap<string, Buffer> = new Map(
  Object.entries(fixture.files).map(([path, text]) => [path, gunzipSync(Buffer.from(text, 'base64'))]),
)

export const etcdSnapshot: Buffer = etcdFiles.get('snapshot.db') ?? Buffer.of()
