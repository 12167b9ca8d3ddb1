/** Recognizes Compose files by their names, without loading the library that reads them. */
import type { SourceTree } from '@cluster/rollout'

export const isComposeOverride = (path: string): boolean => /^(?:docker-)?compose\.override\.ya?ml$/.test(path)

/** Whether a path has the suffix of a Compose file. */
export const isComposePath = (path: string): boolean => /\.ya?ml$/.test(path)

/** The file that Compose would choose in a directory. */
export const composeFileOf = (directory: SourceTree): string | undefined =>
  ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'].find(
    (name) => directory.get(name) !== undefined,
  )
