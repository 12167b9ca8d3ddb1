/** Converts a service's `image` and `build`. */
import { filesPlaceholder } from '@cluster/unit-file/internal'
import { joinPath, readBytes, resolvePath, textBytesMax } from '../directory.ts'
import { interpolate } from '../load/interpolate.ts'
import type { Service } from '../load/schema.ts'
import { createProblems, type Place } from '../problem.ts'
import { derive, literal, type Value } from '../value.ts'
import { addPlainFile, type Context } from './context.ts'
import { parseDockerignore } from './dockerignore.ts'
import type { Target } from './mounts.ts'
import { isPassword } from './passwords.ts'
import { createQuadletWriter, type QuadletWriter } from './quadlet-writer.ts'
import { quoteFleetPath, ship } from './shipping.ts'

type Build = NonNullable<Service['build']>

const imageName = /^[A-Za-z\d][\w.:/-]*[\w](?:@\w+:[\da-f]+)?$|^[a-z\d]$/

/** Docker's registry is the default of Docker only: podman would search others, or refuse a short name. */
function qualify(image: string): string {
  const [registry = '', ...path] = image.split('/')
  if (path.length === 0) return `docker.io/library/${image}`
  return /[.:A-Z]|^localhost$/.test(registry) ? image : `docker.io/${image}`
}

export function writeImage(context: Context, target: Target): undefined {
  const { problems } = context
  const { service, unit } = target
  const { build, image, pull_policy: policy } = service
  if (build !== undefined && (!image?.text || policy?.text === 'build')) {
    useBuild(context, target, build, build.at)
    return
  }
  if (!image?.text) return problems.error(service.at, `${target.name} has no image`, 'add image or build')
  if (!imageName.test(image.text))
    problems.error(image.at, `${image.text} is not the name of an image`, 'write NAME:TAG')
  const [builder] = [...context.project.services].filter(
    ([, other]) => other.build && other.pull_policy?.text === 'build' && other.image?.text === image.text,
  )
  if (builder?.[1].build !== undefined) {
    useBuild(context, { name: builder[0], service: builder[1], unit }, builder[1].build, image.at)
    return
  }
  if (build !== undefined)
    problems.warn(
      build.at,
      'build is ignored, and the image is pulled',
      'to build it on the machine, write pull_policy: build',
    )
  unit.set('Image', derive(qualify(image.text), image))
  if (policy?.text === 'always' || policy?.text === 'never') unit.set('Pull', policy)
  else if (policy !== undefined && !/^(?:missing|if_not_present|)$/.test(policy.text))
    problems.warn(policy.at, 'pull_policy is ignored', 'to get a newer image, run "fleetctl apply --pull"')
}

/** Lets `unit` run the image that the service `name` builds. */
function useBuild(context: Context, target: Target, build: Build, at: Place): void {
  target.unit.set('Image', literal(writeBuild(context, target, build), at))
  // A new value of an argument changes only this secret. The container names it too, so that it gets the new image.
  const secret = `${target.name}.build.env`
  if (context.secrets.has(secret)) target.unit.add('X-Fleet', 'Secret', secret, at)
}

/** Returns the name of the `.build` file. */
function writeBuild(context: Context, { name, service }: Target, build: Build): string {
  const file = `${context.project.name}-${name}.build`
  const unit = createQuadletWriter(context, file, `${name}.build`, build.at)
  unit.set('ImageTag', literal(`localhost/${context.project.name}-${name}`.toLowerCase(), build.at))
  for (const tag of [service.image ?? [], build.tags ?? []].flat())
    unit.set('ImageTag', derive(tag.text && qualify(tag.text), tag))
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
  unit.finish()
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
      'move the Compose file up to them, or build the image elsewhere and name it with image',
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
  const ignoreFile = joinPath(root.path, '.dockerignore')
  const isIgnored = parseDockerignore(read(`${path}.dockerignore`) ?? read(ignoreFile) ?? '')
  const rules = { at, remedy: 'leave it out with .dockerignore, or build the image elsewhere and name it with image' }
  const hidden = ship(context, root.path, {
    ...rules,
    isIgnored: (each, entry) => each !== ignoreFile && isIgnored(each.slice(joinPath(root.path, '').length), entry),
  })
  ship(context, path, rules)
  for (const each of [root.path || '.', path, ...hidden]) unit.add('X-Fleet', 'File', quoteFleetPath(each), at)
  unit.add('Build', 'SetWorkingDirectory', `${filesPlaceholder}/${root.path}`.replace(/\/$/, ''), source.at)
  unit.add('Build', 'File', `${filesPlaceholder}/${path}`, (dockerfile ?? source).at)
  qualifyBaseImages(unit, text, build)
}

/** Tells podman the registry of each short name after `FROM` and `COPY --from`, without a change to the Dockerfile. */
function qualifyBaseImages(unit: QuadletWriter, dockerfile: string, { args, at }: Build): void {
  const values = new Map<string, string>()
  const stages = new Set(['scratch'])
  const expand = (text: string): string =>
    interpolate(text.replace(/["']/g, ''), at, (name) => values.get(name), createProblems()).text
  for (const line of dockerfile.split('\n').map((each) => each.trim())) {
    const [, name, fallback = ''] = /^ARG\s+(\w+)(?:=(\S*))?/i.exec(line) ?? []
    if (name !== undefined && !values.has(name)) values.set(name, args.get(name)?.text ?? expand(fallback))
    const [, written = '', stage] =
      /^(?:FROM\s+(?:--\S+\s+)*|COPY\s+(?:--\S+\s+)*?--from=)(\S+)(?:\s+AS\s+(\S+))?/i.exec(line) ?? []
    const image = expand(written)
    if (
      imageName.test(image) &&
      !/^\d+$/.test(image) &&
      !stages.has(image.toLowerCase()) &&
      image !== stage &&
      qualify(image) !== image
    )
      unit.flag('build-context', literal(`${image}=docker-image://${qualify(image)}`, at))
    if (stage !== undefined) stages.add(stage.toLowerCase())
  }
}
