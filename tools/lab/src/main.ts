/** Entry point of `npm run lab -- …`. */
import { rm } from 'node:fs/promises'
import { createProcessIo, runCommandLine } from '@cluster/cli'
import { hostCgroups } from './cgroups.ts'
import { bringUpCluster } from './cluster.ts'
import { expandUpShorthand, labCommandLine } from './command-line.ts'
import { openLab, takeDown } from './lab.ts'
import { attachToMachine } from './machine.ts'
import { labNames } from './names.ts'
import { streamProgress } from './progress.ts'
import { programs } from './repository.ts'
import { checkRequirements } from './requirements.ts'
import { cacheFolder, ensureRootfs } from './root.ts'

const io = createProcessIo(process)
const progress = streamProgress(process.stderr)

process.exitCode = await runCommandLine(labCommandLine, expandUpShorthand(process.argv.slice(2)), io, () => {
  const names = labNames(process.env)
  return {
    io,
    isInteractive: process.stdin.isTTY === true && process.stdout.isTTY === true,
    async root() {
      await checkRequirements()
      return await ensureRootfs(process.env, progress)
    },
    open: () => openLab(names),
    async up(machines, store, engine) {
      const interrupted = new AbortController()
      const onSignal = (): void => interrupted.abort()
      process.once('SIGINT', onSignal)
      process.once('SIGTERM', onSignal)
      try {
        return await bringUpCluster(
          names,
          { machines, programs, environment: process.env, store, engine },
          progress,
          interrupted.signal,
        )
      } finally {
        process.off('SIGINT', onSignal)
        process.off('SIGTERM', onSignal)
      }
    },
    async down({ withCache }) {
      await checkRequirements()
      const wasThere = await takeDown(names, progress)
      if (withCache) await rm(cacheFolder(process.env), { recursive: true, force: true })
      return wasThere || withCache
    },
    attach: (machine, words) => {
      openLab(names)
      return attachToMachine(hostCgroups(), names, machine, words)
    },
  }
})
