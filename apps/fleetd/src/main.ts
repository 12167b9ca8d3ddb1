/** The entry point of fleetd. SIGHUP reloads the options that need no restart, and SIGUSR1 prints the state. */
import { realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import { createProcessIo } from '@cluster/cli'
import { createLogger, exitCodeForError, type LogLevel, readConfig, runDaemon } from '@cluster/daemon'
import { describeError, silentLogger, systemClock } from '@cluster/prelude'
import { composeFleetd } from './compose.ts'
import { checkConfig, configDeclaration, type FleetdConfig, ineffectiveOptionWarnings } from './config.ts'
import { openActivatedSockets } from './listeners.ts'
import { explainMissingRoot } from './without-root.ts'

// Created first: from here on, a log that cannot be written does not end the process.
const io = createProcessIo(process)
const input = { argv: process.argv.slice(2), environment: process.env }

const surroundings = {
  environment: process.env,
  pid: process.pid,
  programFolder: dirname(realpathSync(process.argv[1] ?? '.')),
}

const levelOf = ({ verbosity }: FleetdConfig): LogLevel => (verbosity > 0 ? 'debug' : 'info')

async function readCheckedConfig() {
  try {
    const configuration = await readConfig(configDeclaration, input)
    if (configuration.kind !== 'print') checkConfig(configuration)
    return configuration
  } catch (error) {
    const sockets = await openActivatedSockets(surroundings, { hostWhitelist: [] }, silentLogger)
    return await sockets.failWith(error, systemClock)
  }
}

async function main(): Promise<void> {
  const configuration = await readCheckedConfig()
  if (configuration.kind === 'print') {
    io.stdout.write(configuration.text)
    return
  }
  const { values: config, warnings, file } = configuration
  const log = await createLogger({ name: 'fleetd', level: levelOf(config), format: config.logFormat })
  log.info('fleetd starts', { version: configDeclaration.version, configuration: file ?? 'none' })
  for (const warning of [...warnings, ...ineffectiveOptionWarnings(config)]) log.warn('configuration', { warning })

  await runDaemon({
    name: 'fleetd',
    log,
    // With `drain_on_stop`, shutdown waits for the slowest unit to stop.
    shutdownTimeoutMs: config.drainOnStop ? 120_000 : 30_000,
    async main(context) {
      const composed = composeFleetd(config, context, surroundings, log).catch((error: unknown) => {
        throw explainMissingRoot(error, process.argv[1] ?? 'fleetd', process.geteuid?.())
      })
      // Registered before start-up finishes, because SIGHUP terminates a daemon that has no reload handler.
      context.onReload(async () => {
        const again = await readConfig(configDeclaration, input)
        if (again.kind === 'print') return
        log.setLevel(levelOf(again.values))
        for (const warning of again.warnings) log.warn('configuration', { warning })
        await (await composed).reload(again.values)
        log.info(
          'configuration read again: metadata, public_ip, resources, reserve_memory and verbosity apply; others need a restart',
        )
      })
      const { fleet, ended } = await composed
      process.on('SIGUSR1', () => io.stdout.write(`${fleet.dumpState()}\n`))
      await ended
    },
  })
}

main().catch((error: unknown) => {
  for (const line of describeError(error)) process.stderr.write(`fleetd: ${line}\n`)
  process.exitCode = exitCodeForError(error)
})
