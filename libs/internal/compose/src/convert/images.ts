/** Converts a service's `image` and `build`. */
import {
  describeUnnamed,
  filesPlaceholder,
  findBaseImages,
  findNamedExceptions,
  parseDockerignore,
  qualifyImage,
} from '@cluster/unit-file/internal'
import { joinPath, readBytes, resolvePath, textBytesMax } from '../directory.ts'
import { interpolate } from '../load/interpolate.ts'
import type { Service } from '../load/schema.ts'
import { createProblems, type Place } from '../problem.ts'
import { derive, literal, type Value } from '../value.ts'
import { addPlainFile, type Context } from './context.ts'
import { builtImageLabel } from './deployed.ts'
import type { Target } from './mounts.ts'
import { isPassword } from './passwords.ts'
import { createQuadletWriter } from './quadlet-writer.ts'
import { quoteFleetPath, ship } from './shipping.ts'

type Build = NonNullable<Service['build']>

const imageName = /^[A-Za-z\d][\w.:/-]*[\w](?:@\w+:[\da-f]+)?$|^[a-z\d]$/

/** A build gets no other name than this, or it would replace a registry's image for all applications on its machine. */
const localTagOf = ({ project }: Context, service: string): string =>
  `localhost/${project.name}-${service}`.toLowerCase()

/** With both `image` and `build`, and without `pull_policy`, Compose builds the image if it cannot be pulled. */
const mayBuild = ({ build, pull_policy: policy }: Service): boolean => build !== undefined && !policy?.text

function buildOf({ unpullable, deployed }: Context, service: Service): Build | undefined {
  const { build, image, pull_policy: policy } = service
  if (!image?.text || policy?.text === 'build') return build
  const name = qualifyImage(image.text)
  // Compose then has the image, and tries no further pull. So the next plan equals this one without asking a registry.
  return mayBuild(service) && (unpullable.includes(name) || deployed.builtImages.has(name)) ? build : undefined
}

/** The service whose build has this name in `image` or `tags`, or as its local tag. */
function findBuilder(context: Context, image: string) {
  const normalize = (name: string): string => qualifyImage(name).replace(/:latest$/, '')
  for (const [name, service] of context.project.services) {
    const build = buildOf(context, service)
    // Without `image`, Compose names the image PROJECT-SERVICE.
    const own = service.image?.text || `${context.project.name}-${name}`.toLowerCase()
    const tags = [own, ...(build?.tags ?? []).map(({ text }) => text)]
    if (build && [...tags, localTagOf(context, name)].some((tag) => normalize(tag) === normalize(image)))
      return { name, service, build }
  }
  return undefined
}

export function writeImage(context: Context, target: Target): undefined {
  const { problems } = context
  const { service, unit } = target
  const { build, image, pull_policy: policy } = service
  if (build !== undefined && buildOf(context, service) !== undefined) {
    useBuild(context, target, build, build.at)
    if (image?.text && mayBuild(service))
      unit.pairs('Label', new Map([[builtImageLabel, literal(qualifyImage(image.text), image.at)]]))
    return
  }
  if (!image?.text) return problems.error(service.at, `${target.name} has no image`, 'add image or build')
  if (image.text.startsWith('oci:')) return writeSavedImage(context, target, image)
  if (!imageName.test(image.text))
    problems.error(image.at, `${image.text} is not the name of an image`, 'write NAME:TAG')
  const builder = findBuilder(context, image.text)
  if (builder !== undefined) {
    useBuild(context, { ...builder, unit }, builder.build, image.at)
    return
  }
  if (mayBuild(service)) context.buildable.add(qualifyImage(image.text))
  // podman would search other registries for a short name, or refuse it.
  unit.set('Image', derive(qualifyImage(image.text), image))
  if (policy?.text === 'always' || policy?.text === 'never') unit.set('Pull', policy)
  else if (policy !== undefined && !/^(?:missing|if_not_present|)$/.test(policy.text))
    problems.warn(policy.at, 'pull_policy is ignored', 'to get a newer image, run "fleetctl apply --pull"')
}

/** An image that `fleetctl image save` has written into the project's directory. */
function writeSavedImage(context: Context, { unit }: Target, { text, at }: Value): undefined {
  const resolved = resolvePath(text.slice('oci:'.length))
  if (resolved.kind !== 'project' || !/^[\w./-]+$/.test(resolved.path))
    return context.problems.error(
      at,
      `${text} is not an image in the project's directory`,
      'run "fleetctl image save IMAGE image" in the project directory, and write image: oci:./image',
    )
  ship(context, resolved.path, { at, named: 'all', remedy: 'save the image again with "fleetctl image save"' })
  unit.add('Container', 'Image', `oci:${filesPlaceholder}/${resolved.path}`, at)
}

/** Lets `unit` run the image that the service `name` builds. */
function useBuild(context: Context, target: Target, build: Build, at: Place): void {
  target.unit.set('Image', literal(writeBuild(context, target, build), at))
  for (const secret of context.buildSecrets.get(target.name) ?? []) target.unit.add('X-Fleet', 'Secret', secret, at)
}

/** Returns the name of the `.build` file. */
function writeBuild(context: Context, { name, service }: Target, build: Build): string {
  const file = `${context.project.name}-${name}.build`
  if (context.buildSecrets.has(name)) return file
  const secrets = new Set<string>()
  context.buildSecrets.set(name, secrets)
  const unit = createQuadletWriter(context, file, `${name}.build`, build.at)
  unit.set('ImageTag', literal(localTagOf(context, name), build.at))
  // The OCI format has no SHELL and no HEALTHCHECK.
  unit.flag('format', literal('docker', build.at))
  const { context: source = literal('.', build.at), dockerfile } = build
  if (/^(?:https?|git):\/\//.test(source.text)) {
    if (isPassword('', source))
      context.problems.error(
        source.at,
        "the password would be in the unit's text",
        'clone the repository into the directory',
      )
    else unit.set('SetWorkingDirectory', source)
    if (dockerfile !== undefined) unit.set('File', dockerfile)
  } else writeLocalContext(context, { name, service, unit }, build, source)
  unit.variables('BuildArg', build.args)
  unit.pairs('Label', build.labels)
  if (build.target) unit.set('Target', build.target)
  if (build.network?.text !== 'default' && build.network) unit.set('Network', build.network)
  if (build.pull?.value) unit.set('Pull', literal('always', build.pull.at))
  if (build.no_cache?.value) unit.add('Build', 'PodmanArgs', '--no-cache', build.no_cache.at)
  if (build.shm_size) unit.flag('shm-size', literal(`${build.shm_size.value}`, build.shm_size.at))
  if (service.platform) unit.flag('platform', service.platform)
  for (const host of build.extra_hosts ?? []) unit.flag('add-host', host)
  for (const secret of secrets) unit.add('X-Fleet', 'Secret', secret)
  unit.finish()
  if (context.secrets.has(`${name}.build.env`)) secrets.add(`${name}.build.env`)
  return file
}

function writeLocalContext(context: Context, { name, unit }: Target, build: Build, source: Value): undefined {
  const { project, problems } = context
  const { at, dockerfile, dockerfile_inline: inline } = build
  const [root, written] = [source.text, `${source.text || '.'}/${dockerfile?.text || 'Dockerfile'}`].map(resolvePath)
  if (root?.kind !== 'project' || written?.kind !== 'project')
    return problems.error(
      source.at,
      "the build needs files outside the project's directory",
      'move the Compose file to a directory that contains those files, or build the image elsewhere and write its name under image:',
    )
  const read = (path: string): string | undefined => {
    const content = [project.directory.get(path) ?? []].flat().map((entry) => readBytes(entry, textBytesMax))[0]
    return content?.ok ? new TextDecoder().decode(content.value) : undefined
  }
  const text = inline?.text ?? read(written.path)
  if (text === undefined || project.directory.get(root.path)?.kind !== 'directory')
    return problems.error(
      (dockerfile ?? source).at,
      `./${text === undefined ? written.path : root.path} does not exist`,
      'correct the path, or name an image instead',
    )
  if (inline?.substitutions.some(({ source }) => source === 'file'))
    problems.error(inline.at, 'every machine could read the values of .env in dockerfile_inline', 'pass them with args')
  const path = inline === undefined ? written.path : addPlainFile(context, `${name}.Dockerfile`, text, inline.at)
  const usualIgnoreFile = joinPath(root.path, '.dockerignore')
  const ignoreFile = project.directory.get(`${path}.dockerignore`) ? `${path}.dockerignore` : usualIgnoreFile
  const patterns = project.directory.get(ignoreFile) ? read(ignoreFile) : ''
  if (patterns === undefined)
    return problems.error(at, `./${ignoreFile} cannot be read`, 'make it a text file of at most 1 MiB in the directory')
  const verdictOf = parseDockerignore(patterns, (line, message, remedy) =>
    problems.error({ path: ignoreFile, line }, message, remedy),
  )
  const named = [usualIgnoreFile, path, ...findNamedExceptions(patterns).map((each) => joinPath(root.path, each))]
  const rules = {
    at,
    named,
    remedy: 'leave it out with .dockerignore, or build the image elsewhere and write its name under image:',
  }
  const { hidden, unnamed } = ship(context, root.path, {
    ...rules,
    // podman applies the patterns again, to the files that other services ship below the context.
    verdictOf: (each) =>
      each === usualIgnoreFile ? 'included' : verdictOf(each.slice(joinPath(root.path, '').length)),
  })
  if (unnamed[0] !== undefined) {
    const pattern = unnamed[0].slice(joinPath(root.path, '').length)
    const remedy = `list each file in ${ignoreFile}: as ${pattern} if the build does not need it, or as !${pattern} if every machine may read it`
    problems.warn(at, describeUnnamed(unnamed), remedy)
  }
  ship(context, path, rules)
  for (const each of new Set([root.path || '.', path, ...hidden])) unit.add('X-Fleet', 'File', quoteFleetPath(each), at)
  unit.add('Build', 'SetWorkingDirectory', `${filesPlaceholder}/${root.path}`.replace(/\/$/, ''), source.at)
  unit.add('Build', 'File', `${filesPlaceholder}/${path}`, (dockerfile ?? source).at)
  qualifyBaseImages(context, { name, unit }, text, build)
}

/**
 * Tells podman what each name after `FROM` and `COPY --from` means, without a change to the Dockerfile: the build of another
 * service, or an image of Docker Hub. `buildRevision` then makes this build wait for the other one, and refuses a cycle.
 */
function qualifyBaseImages(
  context: Context,
  { name: own, unit }: Pick<Target, 'name' | 'unit'>,
  dockerfile: string,
  { args, at }: Build,
): void {
  const images = findBaseImages(
    dockerfile,
    (name) => args.get(name)?.text,
    (text, lookup) => interpolate(text, at, lookup, createProblems()).text,
  )
  for (const image of images.filter((each) => imageName.test(each))) {
    const base = findBuilder(context, image)
    const isOfOther = base !== undefined && base.name !== own
    const meant = isOfOther ? localTagOf(context, base.name) : qualifyImage(image)
    if (meant !== image) unit.flag('build-context', literal(`${image}=docker-image://${meant}`, at))
    if (!isOfOther) continue
    // The secrets of a build are known once it is written, and its service may come later in the file.
    writeBuild(context, { ...base, unit }, base.build)
    for (const secret of context.buildSecrets.get(base.name) ?? []) context.buildSecrets.get(own)?.add(secret)
  }
}
