/**
 * Entry point of `npm start`. `--exit` kills one machine and then exits; otherwise the cluster and its console
 * stay up until Ctrl-C.
 * `--machine FOLDER lose|return NAME` is what `machine` in a cluster's bin/ calls.
 */
import { createProcessIo, exitCodes, isInterruption, printError } from '@cluster/cli'
import { assert } from '@cluster/prelude'
import { runConsoleUntilAborted } from './demo-console.ts'
import { LabError } from './errors.ts'
import {
  fleetctlEnvironment,
  killMachine,
  makeLocalFolder,
  openLocal,
  restartMachine,
  takeDownLocal,
} from './local-cluster.ts'
import { demonstrateLocally, localNextStepsText } from './local-demo.ts'
import { programs } from './repository.ts'

const io = createProcessIo(process)
const interrupted = new AbortController()
const [, , ...words] = process.argv
process.exitCode = words[0] === '--machine' ? await runMachine(words.slice(1)) : await runDemo(words.includes('--exit'))

async function runDemo(losesMachine: boolean): Promise<number> {
  // Use `on`, not `once`: a second Ctrl-C must not kill this process while it cleans up.
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(name, () => interrupted.abort())
  const { signal } = interrupted
  let isComplete = false
  let folder: string | undefined
  try {
    folder = makeLocalFolder()
    const cluster = await demonstrateLocally({ folder, programs, io, signal, losesMachine })
    isComplete = true
    if (losesMachine) return exitCodes.done
    io.stdout.write(localNextStepsText(cluster))
    const [first] = cluster.machines
    assert(first !== undefined, 'the demo cluster has machines')
    await runConsoleUntilAborted(programs.fleetctl, fleetctlEnvironment(cluster, first), signal)
    return exitCodes.done
  } catch (error) {
    if (signal.aborted || isInterruption(error)) return isComplete ? exitCodes.done : exitCodes.interrupted
    return printError(io, error)
  } finally {
    if (folder !== undefined) await takeDownLocal(folder)
  }
}

async function runMachine([folder = '', verb = '', name = '']: readonly string[]): Promise<number> {
  try {
    const cluster = openLocal(folder)
    const machine = cluster.machines.find((one) => one.name === name)
    if (machine === undefined) {
      throw new LabError('lab/unknown-machine', `there is no machine "${name}"`, {
        hint: `choose one of ${cluster.machines.map((one) => one.name).join(', ')}`,
      })
    }
    if (verb === 'lose') await killMachine(machine)
    else if (verb === 'return') restartMachine(cluster, machine, programs)
    else throw new LabError('lab/bad-name', `"${verb}" is not a command for a machine`, { hint: 'use lose or return' })
    return exitCodes.done
  } catch (error) {
    return printError(io, error)
  }
}
