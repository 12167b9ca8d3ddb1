/** An application is named with a slash, `shop/`, as a directory of Quadlet files is. */
import { type ApplicationStatus, catchUnsupportedRoute } from '@cluster/fleet-api'
import type { FleetContext } from '../context.ts'

/** The last part of a path: the name that `apply` gives to the application in that directory. */
export const applicationNameOf = (arg: string): string => arg.replace(/\/+$/, '').replace(/^.*\//s, '')

/**
 * Separates the applications from other arguments. A longer path, such as `/srv/shop/`, names the application only if
 * it has one of its files: a directory of the same name may have been started with `start DIR/`.
 */
export async function findApplicationArguments(
  { fleet, files, signal }: FleetContext,
  args: readonly string[],
): Promise<{ readonly applications: readonly ApplicationStatus[]; readonly others: readonly string[] }> {
  const listed = await catchUnsupportedRoute(fleet.listApplications(signal))
  const [applications, others] = [new Set<ApplicationStatus>(), [] as string[]]
  for (const arg of args) {
    const name = applicationNameOf(arg)
    const found = arg.endsWith('/') && listed !== 'unsupported' ? listed.find((each) => each.name === name) : undefined
    const hasFile = async () =>
      (
        await Promise.all(
          found?.groups.map(({ source }) => source !== undefined && files.exists(`${arg}${source}`)) ?? [],
        )
      ).includes(true)
    if (found !== undefined && (arg.replace(/^\.\//, '') === `${name}/` || (await hasFile()))) applications.add(found)
    else others.push(arg)
  }
  return { applications: [...applications], others }
}
