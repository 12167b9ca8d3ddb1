/** docs/getting-started.md as a program: packages made now, and machines on which its blocks are typed. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { runOrThrow } from '../src/command.ts'
import { type Lab, takeDown } from '../src/lab.ts'
import { labNames } from '../src/names.ts'
import { bringUpPlain } from '../src/plain-machines.ts'
import { streamProgress } from '../src/progress.ts'
import { repositoryFolder } from '../src/repository.ts'

export const guide = readMarkedBlocks('getting-started.md')

export type GuideLab = AsyncDisposable & {
  readonly lab: Lab
  /** Types a block of the guide as root in its home folder, and gives what was printed. */
  readonly type: (machine: string, mark: string) => Promise<string>
}

/** Machines without anything of ours, with packages of these versions beside root's other files. */
export async function openGuideLab(machines: number, versions: readonly string[]): Promise<GuideLab> {
  const names = labNames(process.env, 'install')
  const progress = streamProgress(process.stderr)
  const downloads = mkdtempSync(join(tmpdir(), 'cluster-install-'))
  const close = async (): Promise<void> => {
    await takeDown(names, progress)
    rmSync(downloads, { recursive: true, force: true })
  }
  try {
    const program = `${repositoryFolder}/tools/package/dist/package.js`
    for (const version of versions) {
      await runOrThrow(process.execPath, [program, '--quick', '--version', version, '--output', downloads])
    }
    const lab = await bringUpPlain(names, { machines, environment: process.env, downloads }, progress)
    const type = (machine: string, mark: string): Promise<string> => {
      const block = guide.get(mark)
      if (block === undefined) throw new Error(`docs/getting-started.md has no block ${mark}`)
      // The guide's network is a private one; the lab has its own.
      const script = `cd && ln -sf download/* .\n${block.replaceAll('10.0.0.', '172.30.0.')}`
      return lab.run(machine, ['bash', '-euo', 'pipefail', '-c', script], { timeoutMs: 300_000 })
    }
    return { lab, type, [Symbol.asyncDispose]: close }
  } catch (error) {
    await close()
    throw error
  }
}
