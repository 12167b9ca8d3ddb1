/** Runs flanneld as a daemon: configuration, logger and signals. */
import { realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import { createLogger, runDaemon } from '@cluster/daemon'
import type { Logger } from '@cluster/prelude'
import { runFlanneld } from './compose.ts'
import { type ConfigError, configOf, type FlanneldConfig } from './config.ts'
import type { Settings } from './flags.ts'
import { withFlannelMessages } from './flannel-messages.ts'
import { createGlog } from './glog.ts'

/** Runs until a signal arrives and sets the exit code. Returns the error instead if the configuration is invalid. */
export async function runAsDaemon({
  settings,
  warnings,
}: {
  readonly settings: Settings
  readonly warnings: readonly string[]
}): Promise<ConfigError | undefined> {
  const read = configOf(settings)
  if (!read.ok) return read.error
  const config = read.value
  const log = await logOf(config)
  for (const warning of [...warnings, ...config.warnings]) log.warn(warning)
  const programFolder = dirname(realpathSync(process.argv[1] ?? ''))
  await runDaemon({
    name: 'flanneld',
    log,
    main: (context) => runFlanneld(config, context, { environment: process.env, pid: process.pid, programFolder }, log),
  })
  return undefined
}

async function logOf({ logForm, verbosity, networks }: FlanneldConfig): Promise<Logger> {
  if (logForm !== 'glog') {
    return createLogger({ name: 'flanneld', level: verbosity > 0 ? 'debug' : 'info', format: logForm })
  }
  const write = (line: string): void => void process.stderr.write(line)
  const glog = createGlog({ verbosity, pid: process.pid, nowMs: Date.now, write })
  return withFlannelMessages(glog, networks.map(({ subnetFile }) => subnetFile).join(', '))
}
