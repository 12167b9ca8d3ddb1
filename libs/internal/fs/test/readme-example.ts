import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'

const root = mkdtempSync(join(tmpdir(), 'example-'))
const directory = join(root, 'var/lib/app')
ensureDirectory(directory, 0o700)

await writeFileAtomic(join(directory, 'state.json'), '{"term":7}', { mode: 0o600, fsync: true })
console.log(readFileSync(join(directory, 'state.json'), 'utf8'))
rmSync(root, { recursive: true })
