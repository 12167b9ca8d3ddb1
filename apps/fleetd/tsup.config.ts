import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { gzipSync } from 'node:zlib'
import { defineConfig } from 'tsup'
import { appFilesWithTunnel, lazyFiles, minified } from '../../tools/config/tsup.program.config.ts'

/** The supervisor, the name server, fleet-data and the workers are separate entries: each has its own process or thread. */
const bundles = appFilesWithTunnel(
  {
    fleetd: 'src/main.ts',
    'fleetd-supervisor': 'src/supervisor.ts',
    'fleet-dns': 'src/name-server.ts',
    'fleet-data': 'src/data.ts',
    'fleetd-api-worker': 'src/api-worker.ts',
    'fleetd-store-worker': 'src/store-worker.ts',
    'fleetd-udp-worker': 'src/udp-worker.ts',
  },
  [...lazyFiles.pki, lazyFiles.etcd3, lazyFiles.v3Api, lazyFiles.age, 'src/name-server-metrics.ts'],
)

const builtConsole = '../console/dist/console'
if (!existsSync(`${builtConsole}/LICENSES.txt`))
  throw new Error('fleetd contains the console, which is not built: run "npx vite build" in apps/console')

export default defineConfig({
  ...minified(bundles),
  async onSuccess() {
    await bundles.onSuccess()
    copyConsole()
  },
})

/** Copies the console to `dist/console`, compressed, and adds its licences to those of fleetd. */
function copyConsole(): void {
  for (const entry of readdirSync(builtConsole, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue
    const from = join(entry.parentPath, entry.name)
    const to = join('dist/console', relative(builtConsole, from))
    mkdirSync(dirname(to), { recursive: true })
    if (to.endsWith('.woff2')) writeFileSync(to, readFileSync(from))
    else writeFileSync(`${to}.gz`, gzipSync(readFileSync(from), { level: 9 }))
  }
  appendFileSync('dist/LICENSES.txt', `\n${readFileSync(`${builtConsole}/LICENSES.txt`, 'utf8')}`)
}
