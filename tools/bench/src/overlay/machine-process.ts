/** The child process that acts as a machine in a benchmark, and the IPC with it. */
import { type ChildProcess, spawn } from 'node:child_process'
import { BenchError } from '../errors.ts'
import type { MachineAnswer, MachineRequest } from './machine.ts'

export type MachineProcess = AsyncDisposable & {
  /** One request at a time. Error: `bench/machine-ended`. */
  readonly ask: (request: MachineRequest) => Promise<MachineAnswer>
}

/** Starts the process. `command` includes the wrapper that enters the machine's namespace. */
export function openMachineProcess(command: readonly [file: string, args: readonly string[]]): MachineProcess {
  const child = spawn(...command, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  return {
    ask: (request) => ask(child, request),
    async [Symbol.asyncDispose]() {
      if (!child.connected) return
      const ended = new Promise<void>((resolve) => child.once('exit', () => resolve()))
      child.disconnect()
      await ended
    },
  }
}

const ask = (child: ChildProcess, request: MachineRequest): Promise<MachineAnswer> =>
  new Promise((resolve, reject) => {
    const onExit = (): void => reject(new BenchError('bench/machine-ended', 'the process of a machine ended'))
    child.once('exit', onExit)
    child.once('message', (answer: MachineAnswer) => {
      child.off('exit', onExit)
      if (answer.error === undefined) resolve(answer)
      else reject(new BenchError('bench/machine-ended', answer.error))
    })
    child.send(request)
  })
