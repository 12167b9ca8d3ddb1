/** Finds out from the files of a directory which kind of program it has, and how that is started. */
import { tryOrUndefined } from '@cluster/prelude'
import type { SourceTree } from '@cluster/rollout'
import { parsePyprojectDependencies, type TomlProblem } from './pyproject.ts'

/** A program that runs on the machine itself. Paths are relative to the directory. */
export type NativeProgram = {
  readonly kind: 'node' | 'python' | 'static' | 'binary' | 'unknown'
  /** The file by which it was recognized. */
  readonly evidence: string | undefined
  /** A shell command, to be run in the directory; `undefined` if the files do not tell it. */
  readonly command: string | undefined
  /** Why the user must name the command, even if `command` is set. */
  readonly objection?: string | undefined
  /** The paths of `File=`. */
  readonly files: readonly string[]
  /** The texts of files that the command needs and that are written with the unit, by their names. */
  readonly ownFiles?: Readonly<Record<string, string>> | undefined
  readonly environment: readonly string[]
  /** The command that fetches its dependencies, if the directory lacks them. */
  readonly preparation?: string | undefined
  /** The Python packages that it requires. Their commands are not on the machines' `PATH`. */
  readonly modules?: readonly string[] | undefined
  /** A syntax error that hides the dependencies. It is reported only if this kind of program is chosen. */
  readonly problem?: FileProblem | undefined
}

export type FileProblem = TomlProblem & { readonly path: string }

/** `port` is that of `EXPOSE`. */
export type ContainerProgram = {
  readonly kind: 'container'
  readonly evidence: string
  readonly port: number | undefined
}

/** A Dockerfile comes first, because it says more than any other file. */
export const detectProgram = (tree: SourceTree): NativeProgram | ContainerProgram =>
  detectContainer(tree) ??
  [detectNode, detectPython, detectSite, detectBinary]
    .flatMap((detect) => detect(tree) ?? [])
    .sort((one, other) => Number(other.command !== undefined) - Number(one.command !== undefined))[0] ??
  unknownProgram

export const unknownProgram: NativeProgram = {
  kind: 'unknown',
  evidence: undefined,
  command: undefined,
  files: ['.'],
  environment: [],
}

const firstFile = (tree: SourceTree, paths: readonly string[]): string | undefined =>
  paths.find((path) => tree.get(path)?.kind === 'file')

const isDirectory = (tree: SourceTree, path: string): boolean => tree.get(path)?.kind === 'directory'

function namesIn(tree: SourceTree, path: string): readonly string[] {
  const entry = tree.get(path)
  return entry?.kind === 'directory' ? entry.names : []
}

function textOf(tree: SourceTree, path: string): string {
  const entry = tree.get(path)
  const content = entry?.kind === 'file' && entry.sizeBytes <= 1024 * 1024 ? entry.read() : undefined
  return content?.ok ? new TextDecoder().decode(content.value) : ''
}

/** A path that needs no quoting in a shell or in a unit file, and stays in the directory. */
const isPlainPath = (path: string): boolean => /^[\w@.][\w@./-]*$/.test(path) && !path.split('/').includes('..')

function detectContainer(tree: SourceTree): ContainerProgram | undefined {
  const evidence = firstFile(tree, ['Containerfile', 'Dockerfile'])
  if (evidence === undefined) return undefined
  const lastStage =
    textOf(tree, evidence)
      .split(/^\s*FROM\s/im)
      .at(-1) ?? ''
  const exposed = (lastStage.match(/^\s*EXPOSE\s.*/gim) ?? []).flatMap((line) => line.match(/(?<=\s)\d{1,5}\b/g) ?? [])
  // The port is for HTTP, and 22 is that of ssh.
  return { kind: 'container', evidence, port: exposed.map(Number).find((port) => port > 0 && port !== 22) }
}

function detectNode(tree: SourceTree): NativeProgram | undefined {
  if (firstFile(tree, ['package.json']) === undefined) return undefined
  const {
    scripts,
    main,
    dependencies = {},
  }: Record<string, unknown> = Object(tryOrUndefined(() => JSON.parse(textOf(tree, 'package.json'))))
  const { start, prestart }: Record<string, unknown> = Object(scripts)
  // npm starts server.js if there is no script.
  const script = firstFile(
    tree,
    ['server.js', String(main).replace(/^\.\//, ''), 'index.js', 'app.js'].filter(isPlainPath),
  )
  const lacksPackages = Object.keys(Object(dependencies)).length > 0 && !isDirectory(tree, 'node_modules')
  const command = typeof start === 'string' ? withoutNpm(tree, withoutEnvFile(tree, start)) : script && `node ${script}`
  return {
    kind: 'node',
    evidence: 'package.json',
    command,
    objection: prestart ? 'the machines do not run its prestart script' : start ? objectionToStart(command) : undefined,
    // Git ignores the results of a build, so they travel only if they are named.
    files: ['.', ...['dist', 'build', '.next', '.output'].filter((path) => isDirectory(tree, path))],
    environment: ['NODE_ENV=production'],
    preparation: lacksPackages ? 'npm install --omit=dev' : undefined,
  }
}

/** Why the command that was derived from a start script cannot be used as it is. */
function objectionToStart(command: string | undefined): string | undefined {
  if (command === undefined) return 'its start script is not a single command of node or of an installed package'
  if (/\bnode(?: -\S+(?: [^-\s]\S*)?)* --watch\b/.test(command))
    return 'its start script has --watch, which keeps systemd from restarting it after a crash'
  if (/ --env-file[= ](?:\.\/)?\.\w/.test(command))
    return 'its start script has --env-file with a hidden file, which is not uploaded'
  return undefined
}

/** `.env` is never shipped, and Node does not start without a file of `--env-file`. The unit takes it as a secret. */
const withoutEnvFile = (tree: SourceTree, script: string): string =>
  firstFile(tree, ['.env']) === undefined ? script : script.replace(/ --env-file[= ](?:\.\/)?\.env(?= |$)/g, '')

/** The machines have no npm, and the links in node_modules/.bin arrive as copies. So a package's own script is started. */
function withoutNpm(tree: SourceTree, script: string): string | undefined {
  const [, assignments, program, rest] = /^((?:\w+=\S* +)*)([\w.-]+)((?: [^;&|\p{Cc}]*)?)$/u.exec(script.trim()) ?? []
  if (program === 'node') return script.trim()
  const entry = program === undefined ? undefined : tree.get(`node_modules/.bin/${program}`)
  const path = entry?.kind === 'file' ? entry.realPath : undefined
  return path !== undefined && isPlainPath(path) && !path.includes('/.bin/')
    ? `${assignments}node ${path}${rest}`
    : undefined
}

function detectPython(tree: SourceTree): NativeProgram | undefined {
  const script = firstFile(tree, ['app.py', 'main.py', 'server.py'])
  const evidence = firstFile(tree, ['requirements.txt', 'pyproject.toml']) ?? script
  if (evidence === undefined) return undefined
  const environments = ['.venv', 'venv'].flatMap((venv) =>
    namesIn(tree, `${venv}/lib`).map((python) => `${venv}/lib/${python}/site-packages`),
  )
  const packages = ['vendor', ...environments].find((path) => isPlainPath(path) && isDirectory(tree, path))
  const requirements = textOf(tree, 'requirements.txt').match(/^\s*\w.*/gm) ?? []
  const pyproject = parsePyprojectDependencies(textOf(tree, 'pyproject.toml'))
  const dependencies = pyproject.ok ? pyproject.value : []
  const source = requirements.length > 0 ? '-r requirements.txt' : dependencies.length > 0 ? '.' : undefined
  // The first word of a name counts, because a package such as uvicorn-worker brings uvicorn. python-dotenv brings no Python.
  const modules = [...requirements, ...dependencies].flatMap(
    (requirement) => /^\s*(?!python\d*\b)(\w+)/.exec(requirement.toLowerCase())?.[1] ?? [],
  )
  return {
    kind: 'python',
    evidence,
    modules,
    problem: pyproject.ok ? undefined : { path: 'pyproject.toml', ...pyproject.error },
    command: script && pythonCommand(script, modules),
    files: ['.', ...(packages === undefined ? [] : [packages])],
    environment: ['PYTHONUNBUFFERED=1', ...((packages ?? source) ? [`PYTHONPATH=${packages ?? 'vendor'}`] : [])],
    preparation: packages === undefined && source !== undefined ? `pip install --target vendor ${source}` : undefined,
  }
}

/** A program that requires an application server only defines `app`, or starts a server for development. */
function pythonCommand(script: string, modules: readonly string[]): string {
  const app = `${script.slice(0, -'.py'.length)}:app`
  if (modules.includes('uvicorn')) return `uvicorn --host 0.0.0.0 --port $PORT ${app}`
  return modules.includes('gunicorn') ? `gunicorn --bind :$PORT ${app}` : `python3 ${script}`
}

const mediaTypesFile = 'media-types.conf'

/** busybox sends no `Content-Type` for these, and browsers refuse a module script or streamed WebAssembly without one. */
const mediaTypes = `# The Content-Type of the files that busybox httpd does not know.
.mjs:text/javascript
.wasm:application/wasm
.json:application/json
.webmanifest:application/manifest+json
.xml:application/xml
.pdf:application/pdf
.webp:image/webp
.avif:image/avif
.ico:image/vnd.microsoft.icon
.woff2:font/woff2
.mp4:video/mp4
.webm:video/webm
`

/** Beside a build script, index.html in the directory itself is a source file, as in a Vite project. */
function siteFolders(tree: SourceTree): readonly string[] {
  const hasBuildScript = tryOrUndefined(() => JSON.parse(textOf(tree, 'package.json')).scripts.build) !== undefined
  return ['dist', 'build', '_site', ...(hasBuildScript ? [] : ['.']), 'public']
}

function detectSite(tree: SourceTree): NativeProgram | undefined {
  const root = siteFolders(tree).find((path) => firstFile(tree, [indexIn(path)]))
  if (root === undefined) return undefined
  const serverFile = findServerFile(tree, root, serverFileDepthMax)
  if (serverFile !== undefined) return { ...unknownProgram, evidence: serverFile }
  return {
    kind: 'static',
    evidence: indexIn(root),
    // busybox looks for its configuration after it has changed to the folder of -h.
    command: `busybox httpd -f -p $PORT -c ${root === '.' ? '' : '../'}${mediaTypesFile} -h ${root}`,
    // Hidden folders travel only if they are named.
    files: [root, mediaTypesFile, ...[pathIn(root, '.well-known')].filter((path) => isDirectory(tree, path))],
    ownFiles: { [mediaTypesFile]: mediaTypes },
    environment: [],
  }
}

const serverFileDepthMax = 8

/** A script or a file of settings, which a file server would show to every visitor. Hidden files are not shipped. */
function findServerFile(tree: SourceTree, folder: string, depth: number): string | undefined {
  for (const name of namesIn(tree, folder === '.' ? '' : folder)) {
    if (name.startsWith('.') || name === 'node_modules') continue
    const path = pathIn(folder, name)
    if (/\.(?:php|phtml|env)$/i.test(name)) return path
    const found = depth > 0 ? findServerFile(tree, path, depth - 1) : undefined
    if (found !== undefined) return found
  }
  return undefined
}

const pathIn = (folder: string, name: string): string => (folder === '.' ? name : `${folder}/${name}`)

const indexIn = (folder: string): string => pathIn(folder, 'index.html')

function detectBinary(tree: SourceTree): NativeProgram | undefined {
  const [name, other] = namesIn(tree, '').filter((each) => {
    const entry = tree.get(each)
    return entry?.kind === 'file' && entry.isExecutable === true && !each.startsWith('.') && isPlainPath(each)
  })
  if (name === undefined || other !== undefined) return undefined
  return { kind: 'binary', evidence: name, command: `./${name}`, files: [name], environment: [] }
}
