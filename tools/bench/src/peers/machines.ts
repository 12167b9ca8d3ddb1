/** The four machines of a comparison: commands in them, and what the host can read about them without their help. */
import { readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { type CommandResult, type Lab, type MachineCounters, machinePids, readCounters } from '@cluster/lab'
import { assert } from '@cluster/prelude'

export type Machine = Lab['machines'][number]

/** A command line for a server, and the files that it reads, by their paths from its working directory. */
export type Command = { readonly words: readonly string[]; readonly files?: Readonly<Record<string, string>> }

export type Memory = { readonly pssBytes: number; readonly anonymousBytes: number }

export type Machines = {
  readonly lab: Lab
  readonly all: readonly Machine[]
  readonly servers: readonly [Machine, Machine, Machine]
  readonly worker: Machine
  /** Runs a bash script that must succeed, and returns its trimmed output. */
  readonly sh: (machine: Machine, script: string) => Promise<string>
  /** Writes the command's files, and returns a function that runs it. It is killed after `limitSeconds`. */
  readonly prepare: (machine: Machine, command: Command, limitSeconds: number) => () => Promise<CommandResult>
  readonly readCounters: (machine: Machine) => MachineCounters
  /**
   * The memory of the processes that the freshly booted machine did not have, plus the growth of the anonymous memory of
   * those that it had: systemd's memory for a unit counts, too.
   */
  readonly readMemory: (machine: Machine) => Memory
  /** The host's PIDs of the application's processes. */
  readonly findServerPids: (machine: Machine) => readonly number[]
}

export const machineCount = 4

/** Call it before anything is installed. When the signal fires, waiting commands reject. */
export function openMachines(lab: Lab, signal: AbortSignal): Machines {
  const [first, second, third, worker] = lab.machines
  assert(first !== undefined && second !== undefined && third !== undefined && worker !== undefined, 'four machines')
  const pidsOf = ({ name }: Machine) => machinePids(lab.names, name)
  const atBoot = new Map(lab.machines.flatMap(pidsOf).map((pid) => [pid, readProcessMemory(pid)]))
  const interrupted = new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
  interrupted.catch(() => undefined)
  // The timeout of `lab.exec` would end only nsenter, and not its child in the machine.
  const limited = (seconds: number) => ['env', '--chdir=/root', 'timeout', '--signal=KILL', String(seconds)]
  return {
    lab,
    all: lab.machines,
    servers: [first, second, third],
    worker,
    async sh({ name }, script) {
      const words = [...limited(150), 'bash', '--norc', '-euo', 'pipefail', '-c', script]
      return (await Promise.race([lab.run(name, words), interrupted])).trim()
    },
    prepare({ name }, { words, files = {} }, limitSeconds) {
      for (const [path, text] of Object.entries(files)) {
        const file = lab.pathInto(name, `/root/${path}`)
        ensureDirectory(dirname(file))
        writeFileSync(file, text)
      }
      const options = { timeoutMs: (limitSeconds + 10) * 1000 }
      return () => Promise.race([lab.exec(name, [...limited(limitSeconds), ...words], options), interrupted])
    },
    readCounters: ({ name }) => readCounters(lab.names, name),
    readMemory(machine) {
      let [pssBytes, anonymousBytes] = [0, 0]
      for (const pid of pidsOf(machine)) {
        const [before, now] = [atBoot.get(pid), readProcessMemory(pid)]
        const grownBytes = now.anonymousBytes - (before?.anonymousBytes ?? 0)
        pssBytes += before === undefined ? now.pssBytes : grownBytes
        anonymousBytes += grownBytes
      }
      return { pssBytes, anonymousBytes }
    },
    findServerPids: (machine) =>
      pidsOf(machine).filter((pid) => readProcessFile(pid, 'cmdline').startsWith('/bin/busybox\0httpd\0')),
  }
}

function readProcessMemory(pid: number): Memory {
  const text = readProcessFile(pid, 'smaps_rollup')
  const bytes = (field: string): number =>
    Number(new RegExp(`^${field}:\\s+(\\d+) kB`, 'm').exec(text)?.[1] ?? 0) * 1024
  return { pssBytes: bytes('Pss'), anonymousBytes: bytes('Pss_Anon') }
}

/** Empty if the process has ended. */
function readProcessFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch (error) {
    if (error instanceof Error && 'code' in error && (error.code === 'ENOENT' || error.code === 'ESRCH')) return ''
    throw error
  }
}

/** The size of installed Debian packages. */
export async function readInstalledBytes({ sh, worker }: Machines, packages: readonly string[]): Promise<number> {
  const sizes = await sh(worker, `dpkg-query --show --showformat '\${Installed-Size}\\n' ${packages.join(' ')}`)
  return sizes.split('\n').reduce((sum, kib) => sum + Number(kib) * 1024, 0)
}
