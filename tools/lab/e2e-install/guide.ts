/** docs/getting-started.md as a program: machines that have the package at hand, on which its blocks are typed. */
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { type Lab, takeDown } from '../src/lab.ts'
import { labNames } from '../src/names.ts'
import { ensurePackage } from '../src/package-cache.ts'
import { bringUpPlain } from '../src/plain-machines.ts'
import { streamProgress } from '../src/progress.ts'
import type { RootfsKind } from '../src/root.ts'
import type { ContainerEngine } from '../src/state.ts'
import { until } from '../src/until.ts'

export const guide = readMarkedBlocks('getting-started.md')

export type GuideLab = AsyncDisposable & {
  readonly lab: Lab
  /** The folder of the host that the machines see, read-only, as /root/download. */
  readonly downloads: string
  /** Runs a bash script as root in its home folder, and gives its stdout. Throws if any command of it fails. */
  readonly sh: (machine: string, script: string) => Promise<string>
  /** Types a block of docs/getting-started.md, or of the page whose `blocks` are given, and gives its stdout. */
  readonly type: (machine: string, mark: string, blocks?: ReadonlyMap<string, string>) => Promise<string>
}

/** The last line of an output, such as the line of `fleetctl token create` that is pasted on the next machine. */
export const lastLine = (printed: string): string => printed.trim().split('\n').at(-1) ?? ''

/** Machines without anything of ours, with packages of these versions beside root's other files. */
export async function openGuideLab(
  machines: number,
  versions: readonly string[],
  engine?: ContainerEngine,
  rootfs?: RootfsKind,
): Promise<GuideLab> {
  const names = labNames(process.env, 'install')
  const progress = streamProgress(process.stderr)
  const downloads = mkdtempSync(join(tmpdir(), 'cluster-install-'))
  const close = async (): Promise<void> => {
    await takeDown(names, progress)
    rmSync(downloads, { recursive: true, force: true })
  }
  try {
    for (const version of versions) {
      for (const file of await ensurePackage(process.env, version)) copyFileSync(file, join(downloads, basename(file)))
    }
    const lab = await bringUpPlain(names, { machines, environment: process.env, downloads, engine, rootfs }, progress)
    const sh: GuideLab['sh'] = (machine, script) =>
      lab.run(machine, ['bash', '--norc', '-euo', 'pipefail', '-c', `cd\n${script}`], { timeoutMs: 300_000 })
    const type: GuideLab['type'] = (machine, mark, blocks = guide) => {
      const block = blocks.get(mark)
      if (block === undefined) throw new Error(`the page has no block ${mark}`)
      // The guide's network is a private one; the lab has its own.
      return sh(machine, `ln -sf download/* .\n${block.replaceAll('10.0.0.', '172.30.0.')}`)
    }
    return { lab, downloads, sh, type, [Symbol.asyncDispose]: close }
  } catch (error) {
    await close()
    throw error
  }
}

export type ClusterShape = {
  /** Machines with a copy of the store. With 0, no cluster is made. */
  readonly members: number
  readonly agents?: number
  /** Machines on which the package is only installed. */
  readonly spare?: number
  /** With it, the machines also have that container engine. */
  readonly engine?: ContainerEngine
  readonly rootfs?: RootfsKind
}

/**
 * A cluster made as docs/getting-started.md says. The machines are `m1` (172.30.0.11, host name `node1`), `m2`, …:
 * first the members, then the agents, then the spare ones.
 */
export async function openPackagedCluster({
  members,
  agents = 0,
  spare = 0,
  engine,
  rootfs,
}: ClusterShape): Promise<GuideLab> {
  const guideLab = await openGuideLab(members + agents + spare, ['0.1.0'], engine, rootfs)
  const { lab, sh, type } = guideLab
  const machines = lab.machines.map(({ name }) => name)
  try {
    await Promise.all(machines.map((machine) => type(machine, 'each:install')))
    if (members === 0) return guideLab
    const memberLine = lastLine(await type('m1', 'first:init'))
    for (const machine of machines.slice(1, members)) await sh(machine, memberLine)
    for (const machine of machines.slice(members, members + agents)) {
      await sh(machine, lastLine(await sh('m1', 'fleetctl token create')))
    }
    await until(() => sh('m1', 'fleetctl list-machines --no-legend'), {
      what: `${members + agents} machines in the cluster`,
      timeoutMs: 60_000,
      everyMs: 1000,
      is: (list) => list.trim().split('\n').length === members + agents,
    })
    return guideLab
  } catch (error) {
    await guideLab[Symbol.asyncDispose]()
    throw error
  }
}
