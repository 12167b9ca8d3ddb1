/** Whether this fleetd serves the console, and the files that its build has put beside it. */
import { readdir, readFile } from 'node:fs/promises'
import { join, relative } from 'node:path'
import type { ConsoleFile, ConsoleSite } from '@cluster/fleet-api'
import type { FleetdConfig } from './config.ts'

/** A page acts with the rights of its reader, so it must not come from an agent, which has fewer. */
export function chooseConsoleSite(
  config: Pick<FleetdConfig, 'console' | 'agentView'>,
  { isAgent, programFolder }: { readonly isAgent: boolean; readonly programFolder: string },
): ConsoleSite {
  if (isAgent) return { kind: 'off', reason: 'its machine is only an agent' }
  if (config.agentView === 'slice') return { kind: 'off', reason: 'it follows only its own units (agent_view = slice)' }
  if (!config.console) return { kind: 'off', reason: 'its fleet.conf has console = false' }
  return { kind: 'files', load: () => readConsoleFiles(join(programFolder, 'console')) }
}

async function readConsoleFiles(folder: string): Promise<ReadonlyMap<string, ConsoleFile>> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true })
  const paths = entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name))
  const files = new Map<string, ConsoleFile>()
  for (const path of paths) {
    const file = { bytes: await readFile(path), isGzipped: path.endsWith('.gz') }
    files.set(relative(folder, path).replace(/\.gz$/, ''), file)
  }
  return files
}
