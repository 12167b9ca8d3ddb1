/** The unit that `fleetctl init` writes for the program in a directory. */
import { escapeControlCharacters } from '@cluster/prelude'
import { isApplicationName, readUnitSources, type SourceTree } from '@cluster/rollout'
import { filesPlaceholder, isDropInPath } from '@cluster/unit-file/internal'
import { composeFileOf } from './compose-file.ts'
import {
  type ContainerProgram,
  detectProgram,
  type FileProblem,
  type NativeProgram,
  unknownProgram,
} from './detect-program.ts'

export type FirstUnitOptions = {
  readonly directoryName: string
  /** A normalized host name, and for a container its port. */
  readonly domain?: { readonly name: string; readonly port?: string | undefined } | undefined
  /** A shell command of one line, which replaces the one that was detected. */
  readonly command?: string | undefined
}

export type FirstUnit =
  /** `apply` takes the directory as it is. */
  | { readonly kind: 'compose' | 'has-units'; readonly path: string }
  | ({ readonly kind: 'invalid-file' } & FileProblem)
  | { readonly kind: 'needs-command'; readonly found: string; readonly example: string }
  /**
   * `files` has the texts by their names. `preparation` is a command that must run before `apply`. `envSecret` is the
   * secret as which the unit can get the directory's `.env`, which is never shipped.
   */
  | {
      readonly kind: 'files'
      readonly found: string
      readonly files: Readonly<Record<string, string>>
      readonly preparation?: string | undefined
      readonly envSecret?: string | undefined
      /** The folder of a static site, all of whose files visitors can read. */
      readonly publicFolder?: string | undefined
      /** The name to give to `apply`, if that of the directory is not valid for an application. */
      readonly application?: string | undefined
    }

const titles = {
  node: 'a Node program',
  python: 'a Python program',
  static: 'a static site',
  binary: 'an executable',
  container: 'a container image to build',
  unknown: 'no known kind of program',
}

/** Decides what to write. It changes nothing. */
export function planFirstUnit(tree: SourceTree, options: FirstUnitOptions): FirstUnit {
  const unit = readUnitSources(tree, undefined).sources.find(({ path }) => !isDropInPath(path))
  if (unit !== undefined) return { kind: 'has-units', path: unit.path }
  const composeFile = composeFileOf(tree)
  if (composeFile !== undefined) return { kind: 'compose', path: composeFile }

  const detected = detectProgram(tree)
  const name =
    options.directoryName
      .toLowerCase()
      .match(/[a-z\d]+/g)
      ?.join('-')
      .slice(0, 40)
      .replace(/-$/, '') ?? 'app'
  const found =
    titles[detected.kind] + (detected.evidence === undefined ? '' : ` (${escapeControlCharacters(detected.evidence)})`)
  const application = isApplicationName(options.directoryName) ? undefined : name
  const hasEnvFile = detected.kind !== 'static' && tree.get('.env')?.kind === 'file'
  const envSecret = hasEnvFile ? `${application ?? options.directoryName}/${envSecretName}` : undefined
  const common = { kind: 'files', found, application, envSecret } as const
  const unitOptions = { ...options, hasEnvFile }
  if (detected.kind === 'container') return { ...common, files: renderContainer(name, detected, unitOptions) }
  if (detected.problem !== undefined) return { kind: 'invalid-file', ...detected.problem }
  const command = options.command ?? (detected.objection === undefined ? detected.command : undefined)
  if (command === undefined) {
    const example = detected.kind === 'node' ? 'node server.js' : 'python3 -m shop --port $PORT'
    return { kind: 'needs-command', found: detected.objection ? `${found}, but ${detected.objection}` : found, example }
  }
  // Another command may need any file.
  const isReplaced = options.command !== undefined && (detected.kind === 'static' || detected.kind === 'binary')
  const program = isReplaced ? unknownProgram : detected
  const files = { [`${name}@.service`]: renderService(name, program, command, unitOptions), ...program.ownFiles }
  const publicFolder = program.kind === 'static' ? program.files[0] : undefined
  return { ...common, files, preparation: program.preparation, publicFolder }
}

type UnitOptions = FirstUnitOptions & { readonly hasEnvFile: boolean }

const envSecretName = 'app.env'

const renderEnvFile = ({ hasEnvFile }: UnitOptions): string =>
  hasEnvFile
    ? `# .env stays on this computer. To use it as a secret, uncomment this line and Secret= below.\n#EnvironmentFile=\${FLEET_SECRETS}/${envSecretName}\n`
    : ''

const renderCommon = ({
  domain,
  hasEnvFile,
}: UnitOptions): string => `${hasEnvFile ? `#Secret=${envSecretName}\n` : ''}Replicas=2
# An instance gets requests when this path answers with 2xx or 3xx.
HealthCheck=http /
${domain === undefined ? '# For HTTPS, after "fleetctl edge setup":\n#Domain=www.example.org' : `Domain=${domain.name}`}
`

const renderService = (
  name: string,
  { environment, files, modules = [] }: NativeProgram,
  command: string,
  options: UnitOptions,
): string => `[Unit]
Description=${name}

[Service]
WorkingDirectory=${filesPlaceholder}
${renderStart(modules.includes(command.split(' ')[0] ?? '') ? `python3 -m ${command}` : command)}
${environment.length === 0 ? '' : `Environment=${environment.join(' ')}\n`}${renderEnvFile(options)}DynamicUser=yes
Restart=always

[X-Fleet]
# These travel to the machines, without hidden files and what git ignores. node_modules is included.
File=${files.join(' ')}
# The program must listen on $PORT, at all addresses (0.0.0.0).
Port=http:auto
${renderCommon(options)}`

/** The command as one word of a unit file, for `sh -c`. */
const quoteScript = (script: string): string => `'${script.replace(/[\\']/g, '\\$&').replace(/[$%]/g, '$&$&')}'`

/** systemd's `PATH`, and then the package's Node. In `Environment=`, it also applies to `fleetctl run` and `exec`. */
const nodePath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/usr/lib/cluster/node/bin'

/** A plain command is started without a shell, so that the plan can tell whether the machines have its program. */
function renderStart(command: string): string {
  if (/^(?:\w+=\S* +)*node\b/.test(command)) {
    const script = `exec ${command.startsWith('node') ? '' : 'env '}${command}`
    return `# With the machine's own Node, or else with that of the package "cluster".\nEnvironment=PATH=${nodePath}\nExecStart=/bin/sh -c ${quoteScript(script)}`
  }
  const braced = command.replace(/\$(PORT)\b/g, '$${$1}')
  const isPlain = /^[\w./-]+(?: (?:[\w ./:=,@+-]|\$\{PORT\})*)?$/.test(braced)
  if (!isPlain) return `ExecStart=/bin/sh -c ${quoteScript(/[;&|]|^\w+=/.test(command) ? command : `exec ${command}`)}`
  return `ExecStart=${/^[^/ ]+\/|^\.\//.test(braced) ? `${filesPlaceholder}/${braced.replace(/^\.\//, '')}` : braced}`
}

/** The port of a container that declares none, which it gets as $PORT. */
const defaultContainerPort = 8080

function renderContainer(name: string, { evidence, port: exposed }: ContainerProgram, options: UnitOptions) {
  const port = Number(options.domain?.port) || exposed || defaultContainerPort
  return {
    [`${name}.build`]: `# Each machine that may run an instance builds the image with podman, even if it runs none now.
[Build]
ImageTag=localhost/${name}
File=${evidence}
SetWorkingDirectory=unit
`,
    [`${name}@.container`]: `[Unit]
Description=${name}

[Container]
Image=${name}.build
${options.command === undefined ? '' : `Exec=/bin/sh -c ${quoteScript(`exec ${options.command}`)}\n`}# The program must listen on this port, at all addresses (0.0.0.0).
Environment=PORT=${port}
PublishPort=\${PORT}:${port}
${renderEnvFile(options)}
[Service]
Restart=always

[X-Fleet]
${renderCommon(options)}`,
  }
}
