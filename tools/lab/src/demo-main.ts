/**
 * Entry point of the demo on systemd machines. `--exit` cuts one machine's power and then exits; otherwise the cluster
 * and its console stay up until Ctrl-C. `--etcd` uses Debian's etcd as the store, without certificates.
 */
import { createProcessIo, exitCodes, isInterruption, printError } from '@cluster/cli'
import { fleetSocket } from './cluster.ts'
import { nextStepsText, runLabDemo } from './demo.ts'
import { runConsoleUntilAborted } from './demo-console.ts'
import { labOwnerPid, openLab, takeDown } from './lab.ts'
import { cleanEnvironment } from './local-cluster.ts'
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
    // fleetctl runs on the host, because a browser cannot reach the loopback interface of a machine.
    const env = { ...cleanEnvironment(), FLEETCTL_ENDPOINT: `unix://${openLab(names).pathInto('m1', fleetSocket)}` }
    await runConsoleUntilAborted(programs.fleetctl, env, interrupted.signal)
    return exitCodes.done
  } catch (error) {
    if (interrupted.signal.aborted || isInterruption(error)) return isComplete ? exitCodes.done : exitCodes.interrupted
    return printError(io, error)
  } finally {
    if (labOwnerPid(names) === process.pid) await takeDown(names, streamProgress(process.stderr))
  }
}
