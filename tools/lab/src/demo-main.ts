/**
 * Entry point of the demo on systemd machines. `--exit` cuts one machine's power and then exits; otherwise the cluster
 * stays up until Ctrl-C. `--etcd` uses Debian's etcd as the store, without certificates.
 */
import { once } from 'node:events'
import { createProcessIo, exitCodes, isInterruption, printError } from '@cluster/cli'
import { nextStepsText, runLabDemo } from './demo.ts'
import { labOwnerPid, takeDown } from './lab.ts'
import { labNames } from './names.ts'
import { streamProgress } from './progress.ts'
import { programs } from './repository.ts'
import { storeKind } from './store-program.ts'

const io = createProcessIo(process)
const cutsPower = process.argv.includes('--exit')
const interrupted = new AbortController()
process.once('SIGINT', () => interrupted.abort())
process.once('SIGTERM', () => interrupted.abort())
process.once('SIGHUP', () => interrupted.abort())
process.exitCode = await run()

async function run(): Promise<number> {
  const names = labNames(process.env, 'demo')
  let isComplete = false
  try {
    const asked = process.env['CLUSTER_LAB_STORE'] ? storeKind(process.env) : undefined
    const store = process.argv.includes('--etcd') ? 'etcd-v2' : asked
    await runLabDemo({ names, programs, io, signal: interrupted.signal, cutsPower, store })
    isComplete = true
    if (cutsPower) return exitCodes.done
    io.stdout.write(nextStepsText(names.lab))
    if (!interrupted.signal.aborted) {
      // A pending promise alone does not keep a process alive.
      const alive = setInterval(() => undefined, 60_000)
      await once(interrupted.signal, 'abort')
      clearInterval(alive)
    }
    return exitCodes.done
  } catch (error) {
    if (interrupted.signal.aborted || isInterruption(error)) return isComplete ? exitCodes.done : exitCodes.interrupted
    return printError(io, error)
  } finally {
    if (labOwnerPid(names) === process.pid) await takeDown(names, streamProgress(process.stderr))
  }
}
