/**
 * Entry point of `npm start -w apps/fleetd`: one fleetd with its own store and with units as processes, in a temporary
 * folder. The preset only fills in options that the user has not set.
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createProcessIo, flagName, printError } from '@cluster/cli'
import { exitCodeForError, readConfig } from '@cluster/daemon'
import { configDeclaration, type FleetdConfig } from '@cluster/fleetd/config'
import { interruptionSignal, runInForeground } from './foreground-daemon.ts'
import { clusterMark, listedMachines, makeLocalFolder, quoted, takeDownLocal } from './local-cluster.ts'
import { programs } from './repository.ts'

type Preset = Partial<Record<keyof FleetdConfig, string>>

const io = createProcessIo(process)
process.exitCode = await startFleetd(process.argv.slice(2), interruptionSignal()).catch((error: unknown) => {
  printError(io, error)
  return exitCodeForError(error)
})

async function startFleetd(flags: readonly string[], signal: AbortSignal): Promise<number> {
  // The configuration file of an installed fleetd must not apply. A later --config replaces this one.
  const argv = ['--config=/dev/null', ...flags]
  const given = await readConfig(configDeclaration, { argv, environment: process.env })
  if (given.kind === 'print') {
    io.stdout.write(given.text)
    return 0
  }
  const { values, sources } = given
  const unlessSet = (option: keyof FleetdConfig, value: string): Preset =>
    sources[option].kind === 'default' ? { [option]: value } : {}
  const folder = makeLocalFolder()
  try {
    const socket = join(folder, 'fleet.sock')
    const mark = clusterMark(folder)
    // The store has no authentication, so it gets a socket in this private folder, and no port that other users reach.
    const storeUrl = sources.storeListen.kind === 'default' ? `unix://${folder}/store.sock` : values.storeListen
    const hasStore = sources.etcdServers.kind === 'default'
    const preset: Preset = {
      ...unlessSet('unitManager', 'process'),
      ...unlessSet('processDir', join(folder, 'machine/process')),
      ...unlessSet('stateDir', join(folder, 'machine/state')),
      ...unlessSet('drainOnStop', 'true'),
      ...(hasStore && {
        ...unlessSet('storeDir', join(folder, 'machine/store')),
        ...unlessSet('publicIp', '127.0.0.1'),
        storeListen: storeUrl,
      }),
      listen: [`unix://${socket}`, ...values.listen].join(','),
      processEnvironment: [...values.processEnvironment, mark].map((pair) => pair.join('=')).join(','),
    }
    writeShellFiles(folder, socket)
    return await runInForeground(
      {
        program: programs.fleetd,
        args: [...argv, ...Object.entries(preset).map(([option, value]) => `--${flagName(option)}=${value}`)],
        env: Object.fromEntries([mark]),
        readyText: async () =>
          (await listedMachines({ socket })).length > 0 ? nextStepsText(folder, hasStore ? storeUrl : '') : undefined,
      },
      signal,
    )
  } finally {
    await takeDownLocal(folder)
  }
}

/** Writes `env`, which puts fleetctl on the PATH of a shell and points it at this fleetd. */
function writeShellFiles(folder: string, socket: string): void {
  const bin = join(folder, 'bin')
  mkdirSync(bin)
  const command = [process.execPath, programs.fleetctl].map(quoted).join(' ')
  writeFileSync(join(bin, 'fleetctl'), `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 })
  const variables = `FLEETCTL_ENDPOINT=${quoted(`unix://${socket}`)} PATH=${quoted(bin)}:"$PATH"`
  writeFileSync(join(folder, 'env'), `export ${variables}\n`)
}

function nextStepsText(folder: string, storeUrl: string): string {
  return `
fleetd runs one machine until Ctrl-C, which stops its units and deletes ${folder}.
In another terminal:

  . ${quoted(join(folder, 'env'))}
  fleetctl list-machines

${storeUrl === '' ? '' : `Its store serves etcd's API at ${storeUrl}\n\n`}`
}
