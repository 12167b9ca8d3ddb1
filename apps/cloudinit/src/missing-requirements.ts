/** Finds the units and programs that a document needs and this machine lacks. */
import { existsSync } from 'node:fs'
import type { Requirement } from '@cluster/cloud-config'
import type { RunProgram } from './host.ts'

/** Where systemd looks for a program that is named without a path. */
const searchPath = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin']

/** Whether systemd would find the program, given by its path or name. */
export const hasProgram = (root: string, name: string): boolean =>
  (name.includes('/') ? [name] : searchPath.map((folder) => `${folder}/${name}`)).some((path) =>
    existsSync(`${root}${path}`),
  )

/** One message, with a remedy, for each requirement that is not met. */
export async function describeMissing(
  requirements: readonly Requirement[],
  root: string,
  run: RunProgram,
): Promise<readonly string[]> {
  const messages: string[] = []
  for (const { kind, name, neededBy } of requirements) {
    const isThere =
      kind === 'program'
        ? hasProgram(root, name)
        : !(await run(['systemctl', 'show', '--property=LoadState', '--', name])).stdout.includes('=not-found')
    if (isThere) continue
    const section = kind === 'unit' ? 'coreos.units' : 'write_files'
    const remedy = `install the package that has it, or add it to ${section}`
    messages.push(`${neededBy} needs the ${kind} ${name}, which this machine lacks\n  ${remedy}`)
  }
  return messages
}
