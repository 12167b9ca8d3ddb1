/** Two machines as network namespaces joined by a veth pair, and a process in each. */
import { execFileSync, spawnSync } from 'node:child_process'
import { BenchError } from '../errors.ts'
import { type MachineProcess, openMachineProcess } from './machine-process.ts'

export type Machine = Pick<MachineProcess, 'ask'> & {
  /** Runs `ip` in the namespace, with space-separated arguments. */
  readonly ip: (words: string) => void
}

export type TwoMachines = AsyncDisposable & { readonly first: Machine; readonly second: Machine }

/** The machines' addresses on the veth pair. */
export const vethAddresses = ['10.78.0.1', '10.78.0.2'] as const

/** Creates both machines; needs root. `file` is the script that their processes run. Error: `bench/no-namespaces`. */
export function openTwoMachines(file: string): TwoMachines {
  const names = [`bench${process.pid}a`, `bench${process.pid}b`] as const
  const ip = (words: string): void => void execFileSync('ip', words.split(' '), { stdio: ['ignore', 'ignore', 'pipe'] })
  const processes: MachineProcess[] = []
  try {
    for (const name of names) ip(`netns add ${name}`)
    ip(`-n ${names[0]} link add wire type veth peer name wire netns ${names[1]}`)
    for (const [index, name] of names.entries()) {
      ip(`-n ${name} addr add ${vethAddresses[index]}/24 dev wire`)
      for (const link of ['lo', 'wire']) ip(`-n ${name} link set ${link} up`)
    }
  } catch (cause) {
    for (const name of names) spawnSync('ip', ['netns', 'del', name])
    throw new BenchError('bench/no-namespaces', 'cannot create two network namespaces', {
      hint: 'run this as root, with a kernel that supports veth',
      cause,
    })
  }
  const open = (name: string): Machine => {
    const opened = openMachineProcess(['ip', ['netns', 'exec', name, process.execPath, file]])
    processes.push(opened)
    return { ask: opened.ask, ip: (words) => ip(`-n ${name} ${words}`) }
  }
  return {
    first: open(names[0]),
    second: open(names[1]),
    [Symbol.asyncDispose]: async () => {
      for (const one of processes) await one[Symbol.asyncDispose]()
      for (const name of names) ip(`netns del ${name}`)
    },
  }
}
