import { defineConfig } from 'tsup'
import { commandFiles, lazyFiles } from '../../tools/config/tsup.program.config.ts'

/** The commands that need the log, the store or the v3 client. */
const largeCommands = ['backup', 'check', 'dump', 'import', 'migrate', 'rescue'].map(
  (name) => `src/commands/${name}.ts`,
)

/** `etcdctl` is the same program; the name selects its behaviour. */
export default defineConfig(
  commandFiles({ kvctl: 'src/main.ts', etcdctl: 'src/main.ts' }, [...largeCommands, lazyFiles.tls]),
)
