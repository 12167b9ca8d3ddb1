/** Converts a service's `volumes`, `secrets` and `configs`. */

import { isPathWithin } from '@cluster/prelude'
import { canHoldData, describeUnnamed, escapeExpansions } from '@cluster/unit-file/internal'
import { joinPath, readBytes, resolvePath } from '../directory.ts'
import type { Project } from '../load/load-project.ts'
import type { Mount } from '../load/mounts.ts'
import type { FileDefinition, Service } from '../load/schema.ts'
import type { Place } from '../problem.ts'
import { derive, literal, type Value } from '../value.ts'
import { addPlainFile, addSecret, type Context, resourceNameOf, secretBytesMax } from './context.ts'
import { isPassword } from './passwords.ts'
import { createQuadletWriter, type QuadletWriter } from './quadlet-writer.ts'
import { isWithheld, privacyOf, quoteFleetPath, ship } from './shipping.ts'

/** A service that is being converted. */
export type Target = { readonly name: string; readonly service: Service; readonly unit: QuadletWriter }

/** Writes a mount, and returns whether the container keeps data in it. */
export function writeMount(context: Context, target: Target, mount: Mount): boolean {
  if (/[:,"'\\]/.test(mount.source + mount.target)) {
    context.problems.error(
      mount.at,
      'podman cannot mount a path with a colon, a comma, a quote or a backslash',
      'rename it',
    )
    return false
  }
  if (mount.type === 'bind') return writeBind(context, target, mount)
  if (mount.type === 'volume') return writeVolume(context, target, mount)
  const options = [...(mount.isReadOnly ? ['ro'] : []), ...mount.options].join()
  target.unit.set('Tmpfs', { text: `${mount.target}${options && `:${options}`}`, at: mount.at })
  return false
}

function writeLine({ unit }: Target, source: string, { target, isReadOnly, options, at }: Mount): void {
  const all = [...(isReadOnly ? ['ro'] : []), ...options].join()
  if (options.some((option) => option.startsWith('subpath=')))
    unit.add(
      'Container',
      'Mount',
      escapeExpansions(JSON.stringify(`type=volume,source=${source},destination=${target},${all}`)),
      at,
    )
  else unit.set('Volume', { text: `${source}:${target}${all && `:${all}`}`, at })
}

function writeVolume(context: Context, target: Target, mount: Mount): boolean {
  const { project, problems, deployed } = context
  const { source: key, at } = mount
  const volume = project.volumes.get(key)
  const device = volume?.driver_opts?.get('device')?.text ?? ''
  // Compose resolves such a device from the project's directory, so the volume is another name for a bind mount.
  if (device.startsWith('.'))
    return writeMount(context, target, { ...mount, type: 'bind', source: device, options: [] })
  if (key !== '' && volume === undefined)
    problems.error(
      at,
      `the volume ${key} is not defined`,
      `add ${key} to the top-level volumes, or write ./${key} for a directory`,
    )
  const name = volume === undefined ? nameAnonymousVolume(context, target, mount) : resourceNameOf(project, key, volume)
  if (!/^[A-Za-z\d][\w.-]*$/.test(name) || /\.(?:volume|image|build|artifact)$/.test(name))
    problems.error(
      volume?.at ?? at,
      `${name} cannot be the name of a volume`,
      'set another name under name: in the definition of the volume',
    )
  if (volume?.driver !== undefined && !/^(?:local)?$/.test(volume.driver.text))
    problems.error(
      volume.driver.at,
      'volume drivers are not supported',
      'use the driver local, whose driver_opts can mount NFS or CIFS',
    )
  const options = volume?.driver_opts ?? new Map<string, Value>()
  if (options.size === 0 && !deployed.volumes.has(name) && (!mount.isReadOnly || volume?.external))
    context.newStorage.set(name, { kind: 'volume', name, at, isEmpty: true })
  const owner = volume?.external ? deployed.ownerOfVolume(name) : undefined
  if (owner !== undefined) target.unit.add('X-Fleet', 'MachineOf', owner, at)
  if (volume === undefined || options.size + (volume.labels?.size ?? 0) === 0) writeLine(target, name, mount)
  else {
    const file = `${project.name}-${key}.volume`
    const unit = createQuadletWriter(context, file, `${key}.volume`, volume.at)
    unit.set('VolumeName', literal(name, volume.at))
    unit.pairs('Label', volume.labels)
    for (const [option, value] of options) unit.flag('opt', derive(`${option}=${value.text}`, value))
    unit.finish()
    writeLine(target, file, mount)
  }
  return !mount.isReadOnly
}

/** Compose keeps an anonymous volume when it recreates a container, and podman's `--rm` would delete it. So it gets a name. */
function nameAnonymousVolume(
  { project, deployed, problems }: Context,
  { name: service, service: { volumes: mounts = [] } }: Target,
  { target, at }: Mount,
): string {
  const nameIn = (service: string): string => `${project.name}_${service}${slugOf(target)}`
  const twin = mounts.find(
    (each) => each.type === 'volume' && each.source === '' && slugOf(each.target) === slugOf(target),
  )
  if (twin !== undefined && twin.target !== target)
    problems.error(at, `this volume would get the same name as the volume for ${twin.target}`, 'mount a named volume')
  const isNew = !deployed.volumes.has(nameIn(service))
  for (const { service: old, data } of isNew ? (deployed.projects.get(project.name) ?? []) : []) {
    if (project.services.has(old) || !data.includes(nameIn(old))) continue
    const message = `the removed service ${old} has data in ${target}, which ${service} would not find`
    problems.error(
      at,
      message,
      `mount a named volume at that path; to keep the data, define the volume with "name: ${nameIn(old)}"`,
    )
  }
  return nameIn(service)
}

const slugOf = (path: string): string => path.replace(/[^A-Za-z\d.-]/g, '_')

const podmanSocket = '/run/podman/podman.sock'

function writeBind(context: Context, target: Target, mount: Mount): boolean {
  const { problems } = context
  const { at, source } = mount
  const resolved = resolvePath(source)
  if (resolved.kind === 'outside') {
    problems.error(
      at,
      `${source} is outside the project's directory`,
      'move it into the directory, or write its absolute path on the machine',
    )
    return false
  }
  if (resolved.kind === 'project') return writeProjectBind(context, target, mount, resolved.path)
  const { path } = resolved
  if (source.startsWith('~'))
    problems.warn(at, '~ is /root, because root runs the containers', 'write the absolute path')
  if (/^(?:\/var)?\/run\/docker\.sock$/.test(path)) {
    const message = "the container gets podman's socket instead, which gives the container root access to its machine"
    problems.warn(
      at,
      message,
      'remove programs that replace containers, such as Watchtower: they conflict with the updates of the cluster',
    )
    for (const key of ['Wants', 'After']) target.unit.add('Unit', key, 'podman.socket', at)
    writeLine(target, podmanSocket, mount)
    return false
  }
  if (mount.createsSource && !/^\/(?:$|(?:dev|proc|sys)(?:\/|$))|\.sock(?:et)?$/.test(path))
    target.unit.add('X-Fleet', 'CreateHostPath', quoteFleetPath(path), at)
  writeLine(target, path, mount)
  return !mount.isReadOnly && canHoldData(path)
}

/** The most that `apply` copies into a writable mount. */
const seedBytesMax = 1024 * 1024

/** A read-only path is a file of the revision. A writable one is data on the machine, which the files seed. */
function writeProjectBind(context: Context, target: Target, mount: Mount, path: string): boolean {
  const { project, problems, deployed } = context
  const { at, isReadOnly } = mount
  const entry = project.directory.get(path)
  if (/[%$]/.test(path)) problems.error(at, 'a path in the directory cannot have % or $', 'rename it')
  if (
    entry?.kind === 'file' &&
    (isWithheld(context, path, entry) || (isReadOnly && privacyOf(context, path, entry) !== undefined))
  ) {
    const name = `${path
      .replace(/[^\w.-]/g, '-')
      .slice(-59)
      .replace(/^[_.-]+/, '')}.file`
    if (!isReadOnly) problems.warn(at, `./${path} holds variables or secrets, so it is mounted read-only`, 'add :ro')
    for (const value of project.variables.values()) if (value.at.path === path) target.unit.mask(value)
    writeSecretFile(context, target, { name, path, at, destination: mount.target })
    return false
  }
  if (entry === undefined) {
    if (!mount.createsSource) problems.error(at, `./${path} does not exist`, 'create it, or correct the path')
    else if (isReadOnly)
      problems.warn(
        at,
        `./${path} does not exist, so the container gets an empty directory`,
        'create it, or correct the path',
      )
    context.shipped.add(path)
  }
  if (!isReadOnly && ![...deployed.volumes].some((each) => each.endsWith(`/${project.name}${path && `/${path}`}`))) {
    const isEmpty = entry === undefined || (entry.kind === 'directory' && entry.names.length === 0)
    context.newStorage.set(`./${path}`, { kind: 'path', name: `./${path}`, at, isEmpty })
  }
  const onMachine =
    'put the files on a machine, write their absolute path here, and name that machine with MachineID in x-fleet'
  const named = context.boundPaths.all
  const { hidden, unnamed } = isReadOnly
    ? ship(context, path, {
        at,
        named,
        remedy: `mount each private file by itself with :ro, which makes it a secret; or ${onMachine}`,
      })
    : ship(context, path, {
        at,
        named,
        bytesMax: seedBytesMax,
        remedy: `if the container only reads it, add :ro; if it is data, ${onMachine}`,
      })
  for (const name of isReadOnly ? hidden : []) target.unit.add('X-Fleet', 'File', quoteFleetPath(name), at)
  // A writable directory is data, and must not start with a part of it. The project's own directory always has such files.
  const report = isReadOnly || path === '' ? problems.warn : problems.error
  if (unnamed.length > 0)
    report(at, describeUnnamed(unnamed), `mount each file that the container needs by itself; or ${onMachine}`)
  writeLine(target, relativeToUnit(context, path), mount)
  for (const inner of isReadOnly ? findDataBelow(context, path) : []) {
    const destination = `${mount.target}/${inner.slice(joinPath(path, '').length)}`
    if (!target.service.volumes?.some((each) => each.target === destination))
      writeLine(target, relativeToUnit(context, inner), { ...mount, target: destination })
  }
  return !isReadOnly
}

/** The paths of the project that its services mount, and those that one of them writes to. */
export function findBoundPaths({ services }: Project): Context['boundPaths'] {
  const binds = [...services.values()].flatMap(({ volumes = [] }) => volumes.filter(({ type }) => type === 'bind'))
  const pathsOf = (mounts: readonly Mount[]): readonly string[] => [
    ...new Set(
      mounts.map(({ source }) => resolvePath(source)).flatMap((each) => (each.kind === 'project' ? each.path : [])),
    ),
  ]
  return { all: pathsOf(binds), writable: pathsOf(binds.filter(({ isReadOnly }) => !isReadOnly)) }
}

/** The paths below a read-only mount that a service writes to. The revision's copy would never show what it writes. */
const findDataBelow = ({ project, boundPaths }: Context, directory: string): readonly string[] =>
  boundPaths.writable
    .filter((path) => path !== directory && isPathWithin(path, directory || '.'))
    .filter((path) => project.directory.get(path)?.kind !== 'file' || !project.inputs.has(path))

/** Quadlet resolves a relative path from the directory of its file. */
const relativeToUnit = ({ prefix }: Context, path: string): string =>
  `${prefix === '' ? '.' : '..'}${path && `/${path}`}`

type SecretMount = { readonly name: string; readonly at: Place; readonly destination: string }

function writeSecret({ unit }: Target, { name, at, destination }: SecretMount): void {
  unit.words('Secret', [literal(`${name},target=${destination}`, at)], at)
  unit.add('X-Fleet', 'Secret', name, at)
}

/** A file that git ignores is absent from a clone. The secret is then the cluster's, and `apply` refuses if it has none. */
function writeSecretFile(context: Context, target: Target, mount: SecretMount & { readonly path: string }): void {
  const { name, path, at } = mount
  const entry = context.project.directory.get(path)
  const content = entry && readBytes(entry, secretBytesMax)
  if (content?.ok === false)
    context.problems.error(
      at,
      `./${path} cannot be a secret: ${content.error.why}`,
      'put it on the machine, and write its absolute path',
    )
  else if (content === undefined) warnOfClusterSecret(context, mount, `./${path} does not exist`)
  else if (content.value.length > 0) addSecret(context, name, content.value, at)
  // The cluster has no empty secrets.
  if (content?.ok && content.value.length === 0)
    target.unit.set('Volume', { text: `/dev/null:${mount.destination}:ro`, at })
  else writeSecret(target, mount)
}

const warnOfClusterSecret = ({ problems, project }: Context, { name, at }: SecretMount, reason: string): void =>
  problems.warn(
    at,
    `${reason}, so the cluster's secret is used`,
    `to set the secret: fleetctl secret set ${project.name}/${name}`,
  )

/** Writes the mounts of `secrets` and `configs`. A config is a file of the revision, unless it has a variable. */
export function writeFileReferences(context: Context, target: Target): void {
  for (const [kind, directory] of [
    ['secrets', '/run/secrets'],
    ['configs', ''],
  ] as const) {
    for (const { source, target: written, at } of target.service[kind] ?? []) {
      const [name = '', path = name] = [source?.text, written?.text || undefined]
      const definition = context.project[kind].get(name)
      const destination = path.startsWith('/') ? path : `${directory}/${path}`
      if (definition === undefined)
        context.problems.error(at, `${name} is not among the top-level ${kind}`, 'define it there')
      else writeFileReference(context, target, kind, definition, { name, at: definition.at, destination })
    }
  }
}

function writeFileReference(
  context: Context,
  target: Target,
  kind: 'secrets' | 'configs',
  { file, environment, content, external, name: externalName }: FileDefinition,
  secret: SecretMount,
): void {
  const { name, at, destination } = secret
  const bind = { at, type: 'bind', target: destination, isReadOnly: true, options: [], createsSource: false } as const
  const value = environment === undefined ? content : context.project.variables.get(environment.text)
  const resolved = file && resolvePath(file.text)
  if (external)
    writeSecret(target, { ...secret, name: (typeof external === 'object' ? external : externalName)?.text ?? name })
  else if (resolved?.kind === 'project' && kind === 'secrets')
    writeSecretFile(context, target, { ...secret, path: resolved.path })
  else if (file !== undefined) writeMount(context, target, { ...bind, source: file.text, at: file.at })
  else if (value === undefined && environment === undefined)
    context.problems.error(at, `${name} has no source`, 'give it file, environment, content or external')
  else if (value !== undefined && isPlainConfig(kind, name, value))
    writeLine(target, relativeToUnit(context, addPlainFile(context, `${name}.config`, value.text, at)), {
      ...bind,
      source: '',
    })
  else {
    if (value !== undefined) target.unit.mask(value)
    if (value?.text) addSecret(context, name, new TextEncoder().encode(value.text), at)
    else warnOfClusterSecret(context, secret, `.env gives ${environment?.text ?? name} no value`)
    writeSecret(target, secret)
  }
}

const isPlainConfig = (kind: string, name: string, value: Value): boolean =>
  kind === 'configs' && value.substitutions.length === 0 && !isPassword(name, value)
