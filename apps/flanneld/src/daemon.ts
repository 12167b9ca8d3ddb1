/** Runs flanneld as a daemon: configuration, logger and signals. */

import { realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import { createLogger, runDaemon } from '@cluster/daemon'
import type { Logger } from '@cluster/prelude'
import { runFlanneld } from './compose.ts'
import { buildFlanneldConfig, type FlanneldConfig } from './config.ts'
import type { FlanneldFlagValues } from './flags.ts'
import { upstreamShutdownMessage } from './flannel-messages.ts'
import { createGlog } from './glog.ts'

/** Runs until a signal arrives, and sets the exit code. @throws FlanneldError `flanneld/usage` for a bad setting */
export async function runAsDaemon(settings: FlanneldFlagValues, warnings: readonly string[]): Promise<void> {
  const config = buildFlanneldConfig(settings)
  const log = await logOf(config)
  for (const warning of [...warnings, ...config.warnings]) log.warn(warning)
  const programFolder = dirname(realpathSync(process.argv[1] ?? ''))
  await runDaemon({
    name: 'flanneld',
    log,
    stoppingMessage: config.logForm === 'glog' ? upstreamShutdownMessage : undefined,
    main: (context) => runFlanneld(config, context, programFolder, log),
  })
}

async function logOf({ logForm, verbosity }: FlanneldConfig): Promise<Logger> {
  if (logForm !== 'glog') {
    return createLogger({ name: 'flanneld', level: verbosity > 0 ? 'debug' : 'info', format: logForm })
  }
  const write = (line: string): void => void process.stderr.write(line)
  return createGlog({ verbosity, pid: process.pid, nowMs: Date.now, write })
}
