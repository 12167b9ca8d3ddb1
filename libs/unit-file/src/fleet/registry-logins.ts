/**
 * The login of an image registry is a secret with a reserved name, and the value `USER:PASSWORD`.
 *
 * @see docs/decisions/054-image-digests.md
 */
import type { UnitOption } from '../syntax/unit-option.ts'
import { findContainerRunCommands } from '../values/container-run.ts'

const prefix = 'registry-login.'

/** The logins of a secret set are in a directory beside it, so that a container that mounts the set does not see them. */
export const loginDirectorySuffix = '.auth'

/** The value of the `Environment=` line by which a commit gives a unit the logins beside this secret set. */
export const loginAssignmentOf = (secretSet: string): string => `DOCKER_CONFIG=${secretSet}${loginDirectorySuffix}`

/** Whether a secret with this name is the login for an image registry. Its value is `USER:PASSWORD`. */
export const isLoginSecret = (name: string): boolean => name.startsWith(prefix)

/** The name of the secret for `HOST[:PORT]`. A secret's name has no colon. */
export const loginSecretOf = (registry: string): string =>
  prefix +
  registry
    .toLowerCase()
    .replace(/^(?:index|registry-1)\.docker\.io$/, 'docker.io')
    .replace(':', '_')

/** The reverse of `loginSecretOf`. */
export const registryOfLogin = (secret: string): string => secret.slice(prefix.length).replace('_', ':')

/** The name of an image with its registry. By Docker's rule, a name without one is Docker Hub's. */
export function qualifyImage(image: string): string {
  if (/^(?:[^/]*[.:A-Z][^/]*|localhost)\//.test(image)) return image
  return image.includes('/') ? `docker.io/${image}` : `docker.io/library/${image}`
}

/** The `HOST[:PORT]` of an image. */
export const registryOfImage = (image: string): string =>
  qualifyImage(image.replace(/^docker:\/\//, '')).replace(/\/.*/s, '')

/**
 * Those of `logins` that a unit needs: all if it builds, or if its text does not show the registry. It gets none if it
 * has an authentication file of its own, or a user that cannot read ours.
 */
export function findNeededLogins(options: readonly UnitOption[], logins: readonly string[]): readonly string[] {
  const service = options.filter(({ section }) => section === 'Service')
  const isExcluded = ({ name, value }: UnitOption): boolean =>
    name === 'Environment' ? /\b(?:DOCKER_CONFIG|REGISTRY_AUTH_FILE)=/.test(value) : /^(?:Dynamic)?User$/.test(name)
  if (logins.length === 0 || service.some(isExcluded)) return []
  const commands = service.flatMap(({ name, value }) =>
    name.startsWith('ExecStart') && !/\bpod create\b/.test(value) ? value.replaceAll('\\\n', ' ') : [],
  )
  const find = (...verbs: string[]) => commands.flatMap((command) => findContainerRunCommands(command, verbs))
  const images = find('run', 'create', 'pull').map(({ image }) => image)
  if (find('build', 'kube', 'compose').length > 0 || images.some((image) => /^[$%]|^[^/]*[$%][^/]*\//.test(image)))
    return logins
  return logins.filter((login) => images.some((image) => loginSecretOf(registryOfImage(image)) === login))
}
