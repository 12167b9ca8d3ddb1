import { readdirSync } from 'node:fs'
import { defineConfig } from 'tsup'
import { commandFiles, lazyFiles } from '../../tools/config/tsup.program.config.ts'

const commands = readdirSync('src/commands').map((name) => `src/commands/${name}`)
const rarelyNeeded = [
  'applications/application-status',
  'applications/destroy-application',
  'applications/text-diff',
  'connect',
  'connect-with-failover',
  'files/machine-crl',
  'files/quadlet-files',
  'machines/forward',
  'machines/host-units',
  'machines/process-log',
  'machines/store-client',
  'machines/local-host',
  'machines/tunnel',
  'open-context',
  'prompt',
  'setup/name-server',
  'setup/run-setup',
  'shared/removal-effects',
  'watched-list',
].map((name) => `src/${name}.ts`)

export default defineConfig(
  commandFiles({ fleetctl: 'src/main.ts' }, [
    ...commands,
    ...rarelyNeeded,
    '../../libs/fleet-ops/src/node/compose-name.ts',
    '../../libs/fleet-ops/src/node/glob-files.ts',
    '../../libs/fleet-ops/src/node/source-tree.ts',
    lazyFiles.watch,
    lazyFiles.tls,
    lazyFiles.age,
    ...lazyFiles.pki,
  ]),
)
