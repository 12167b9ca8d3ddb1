/** Recognizes Compose files by their names, without loading the library that reads them. */
import type { ApplicationStatus } from '@cluster/fleet-api/browser'
import type { SourceTree } from '@cluster/rollout'

/** Where the generated Quadlet files are. `apply` keeps a subdirectory on one machine, also its templates. */
export const composeSubdirectory = 'compose'

/** Whether an application was applied from a Compose project, which brings the values of its secrets itself. */
export const isFromCompose = ({ groups }: ApplicationStatus): boolean =>
  groups.some(({ source }) => source?.startsWith(`${composeSubdirectory}/`))

export const isComposeOverride = (path: string): boolean => /^(?:docker-)?compose\.override\.ya?ml$/.test(path)

/** Whether a path has the suffix of a Compose file. */
export const isComposePath = (path: string): boolean => /\.ya?ml$/.test(path)

/** The file that Compose would choose in a directory. */
export const composeFileOf = (directory: SourceTree): string | undefined =>
  ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'].find(
    (name) => directory.get(name) !== undefined,
  )
