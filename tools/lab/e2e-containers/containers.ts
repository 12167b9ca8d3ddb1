/** What scenarios ask of containers: the engines themselves, on all machines. */
import { readdirSync, readFileSync } from 'node:fs'
import { isClusterError } from '@cluster/prelude'
import { machineNames, theLab } from '../e2e/scenario.ts'
import { until } from '../src/until.ts'

/** Names and texts of the unit files in a folder. */
export const filesIn = (folder: string): Readonly<Record<string, string>> =>
  Object.fromEntries(
    readdirSync(folder, { withFileTypes: true })
      .filter((entry) => entry.isFile() && /\.(?:service|socket)$/.test(entry.name))
      .map(({ name }) => [name, readFileSync(`${folder}/${name}`, 'utf8')]),
  )

/** The machines on which a container of this name runs, as the engine of each says. A machine that is down has none. */
export async function whereRuns(container: string): Promise<readonly string[]> {
  const found = await Promise.all(
    machineNames.map(async (name) => {
      try {
        const { stdout } = await theLab().exec(name, ['docker', 'ps', '--format', '{{.Names}}'])
        return stdout.split('\n').includes(container) ? [name] : []
      } catch (error) {
        if (isClusterError(error, 'lab/machine-down')) return []
        throw error
      }
    }),
  )
  return found.flat()
}

/** Resolves with the one machine on which the container runs. */
export async function theOnePlaceOf(container: string, { not }: { readonly not?: string } = {}): Promise<string> {
  const places = await until(() => whereRuns(container), {
    what: `${container} on one machine${not === undefined ? '' : ` other than ${not}`}`,
    timeoutMs: 60_000,
    everyMs: 300,
    is: (machines) => machines.length === 1 && machines[0] !== not,
  })
  return places[0] ?? ''
}

/** What a page says, asked for on a machine that is up. Resolves once there is one. */
export const pageAt = (url: string): Promise<string> =>
  until(
    async () => {
      const { machines } = await theLab().status()
      const from = machines.find(({ condition }) => condition === 'up')?.name ?? ''
      return (await theLab().exec(from, ['curl', '--silent', '--max-time', '5', url])).stdout
    },
    { what: `a page at ${url}`, timeoutMs: 60_000, everyMs: 300, is: (text) => text !== '' },
  )

/** The value of a key of the store; undefined for none. */
export const valueAt = async (key: string): Promise<string | undefined> =>
  (await theLab().keys.list(key)).find((found) => found.key === key)?.value

/** The same, once there is one. */
export const storedAt = async (key: string): Promise<string> => {
  const value = await until(() => valueAt(key), {
    what: `a value of ${key}`,
    timeoutMs: 60_000,
    everyMs: 300,
    is: (found) => found !== undefined,
  })
  return value ?? ''
}

export const addressOf = (machine: string): string =>
  theLab().machines.find(({ name }) => name === machine)?.address ?? ''
