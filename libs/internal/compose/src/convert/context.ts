/** What the steps of a conversion share: the project, and the files, secrets and paths that they collect. */
import type { PrivacyRule } from '@cluster/unit-file/internal'
import type { Project } from '../load/load-project.ts'
import type { Service } from '../load/schema.ts'
import type { Place, Problems } from '../problem.ts'
import type { Deployed } from './deployed.ts'

/** A Quadlet file, or a file that one names. */
export type GeneratedFile = {
  /** Relative to the project's directory. */
  readonly path: string
  readonly text: string
  /** For each line, from the first, the line of the Compose file that it comes from. Later lines come from the last. */
  readonly origins: readonly Place[]
}

/** A volume, or a writable path of the project, that no unit of the cluster has yet. */
export type NewStorage = {
  readonly kind: 'volume' | 'path'
  /** The volume's name in podman, or the path as the Compose file has it. */
  readonly name: string
  readonly at: Place
  /** If not, it starts with a copy of the project's files at that path. */
  readonly isEmpty: boolean
}

/** A port of the project's machine that a service opens. */
export type PublishedPort = {
  readonly service: string
  /** As `ports` has it, such as `127.0.0.1:8080:80` or `53/udp`; `all ports` for `network_mode: host`. */
  readonly port: string
  readonly at: Place
}

export type Context = {
  readonly project: Project
  readonly deployed: Deployed
  readonly problems: Problems
  /** The directory of the generated files: empty, or a name with a slash at its end. */
  readonly prefix: string
  /** By path. */
  readonly files: Map<string, GeneratedFile>
  readonly secrets: Map<string, Uint8Array>
  /** The files of the project that hold secrets. */
  readonly secretFiles: Set<string>
  /** The paths of the project that travel with the units. */
  readonly shipped: Set<string>
  readonly newStorage: Map<string, NewStorage>
  readonly publishedPorts: PublishedPort[]
  readonly boundPaths: { readonly all: readonly string[]; readonly writable: readonly string[] }
  readonly isPrivate: PrivacyRule
  readonly unpullable: readonly string[]
  readonly buildable: Set<string>
  /**
   * For each service whose build has been written, the secrets with the arguments of that build and of its bases. A new
   * value changes only the secret, so every user of the image names the secret too.
   */
  readonly buildSecrets: Map<string, Set<string>>
}

/** The limit of a cluster's secret. */
export const secretBytesMax = 64 * 1024

export function addSecret({ secrets, problems }: Context, name: string, value: Uint8Array, at: Place): void {
  const other = secrets.get(name)
  if (other !== undefined && other.join() !== value.join())
    problems.error(at, `two secrets would have the name ${name}`, 'rename one of them')
  if (value.length > secretBytesMax)
    problems.error(
      at,
      `the secret ${name} would have more than ${secretBytesMax / 1024} KiB`,
      'mount large values as files',
    )
  secrets.set(name, value)
}

/** Adds a file that is no Quadlet file, and returns its path. */
export function addPlainFile({ files, prefix, project }: Context, name: string, text: string, at: Place): string {
  const path = `${prefix}${project.name}-${name}`
  files.set(path, { path, text, origins: [at] })
  return path
}

/** The number of containers of a service. */
export const replicasOf = ({ deploy, scale }: Service): number => (deploy?.replicas ?? scale)?.value ?? 1

/** The name of a service's unit, without its suffix. Several replicas are instances of a template. */
export const unitStemOf = ({ name, services }: Project, service: string): string => {
  const found = services.get(service)
  return `${name}-${service}${found === undefined || replicasOf(found) === 1 ? '' : '@'}`
}

/** Compose's name of a service's container. In a template, it has `%i`. */
export const containerNameOf = (project: Project, service: string): string =>
  project.services.get(service)?.container_name?.text ||
  unitStemOf(project, service).replace(/@?$/, (at) => (at ? '-%i' : '-1'))

/** Compose's name of a network or volume. */
export function resourceNameOf(
  project: Project,
  key: string,
  { name, external }: Pick<NonNullable<ReturnType<Project['volumes']['get']>>, 'name' | 'external'>,
): string {
  return name?.text || (typeof external === 'object' ? external.text : external ? key : `${project.name}_${key}`)
}
