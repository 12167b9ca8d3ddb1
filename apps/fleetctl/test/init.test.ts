/** `fleetctl init` in real directories, and what `apply` makes of its units. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: variables of unit files
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname } from 'node:path'
import { planFirstUnit, readApplication } from '@cluster/fleet-ops/internal'
import { createFileReader } from '@cluster/fleet-ops/internal/node'
import { createSourceTree } from '@cluster/rollout'
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { expect, it, onTestFinished } from 'vitest'
import { createComputer, type FleetctlOptions, fleetctlWith } from './run-fleetctl.ts'

const files = createFileReader('/')

/** A text that starts with `->` makes a link, and one that starts with `#!` an executable. */
function openFolder(contents: Readonly<Record<string, string>>, directoryName = 'My_Shop') {
  const parent = mkdtempSync(`${tmpdir()}/init-`)
  onTestFinished(() => rmSync(parent, { recursive: true }))
  const folder = `${parent}/${directoryName}`
  mkdirSync(folder)
  for (const [name, text] of Object.entries(contents)) {
    const path = `${folder}/${name}`
    mkdirSync(dirname(path), { recursive: true })
    if (text.startsWith('->')) symlinkSync(text.slice(2), path)
    else writeFileSync(path, text, { mode: text.startsWith('#!') ? 0o755 : 0o644 })
  }
  const world = { ...createComputer(), openDirectory: files.openDirectory, openFleet: () => expect.unreachable() }
  const init = (flags: readonly string[] = [], options?: FleetctlOptions) =>
    fleetctlWith(world, ['init', ...flags, folder], { passTime: async () => undefined, ...options })
  /** The unit as the cluster would get it, and the files that travel. It must build without a warning. */
  async function build() {
    const built = await readApplication(files, folder)
    expect(
      built.ok
        ? built.value.warnings.filter(({ message }) => !/^(?:hidden files|docker and podman write)/.test(message))
        : built.error,
    ).toEqual([])
    const { groups = [], sources = [] } = built.ok ? built.value.revision : {}
    const text = groups.find(({ name }) => name === 'my-shop@.service')?.text.replace(/\/\S*[\da-f]{64}/g, 'FILES')
    return { text, shipped: sources.map(({ path }) => path).filter((path) => !path.startsWith('my-shop')) }
  }
  return { folder, init, build }
}

const start = (script: string) => JSON.stringify({ scripts: { start: script } })
const ignored = {
  '.gitignore': 'node_modules\ndist\n*.key\n',
  '.env': 'A=b',
  'tls.key': 'private',
  '.git/config': '',
}

it.each<[string, Record<string, string>, string, string[]]>([
  [
    'a Node program',
    { 'package.json': start('node app.js'), 'app.js': '', 'node_modules/a/index.js': '' },
    "/bin:/usr/lib/cluster/node/bin\nExecStart=/bin/sh -c 'exec node app.js'",
    ['app.js', 'node_modules/a/index.js', 'package.json'],
  ],
  [
    'a Node program that reads .env',
    { 'package.json': start('node --env-file=.env app.js'), 'app.js': '' },
    "exec node app.js'",
    ['app.js', 'package.json'],
  ],
  [
    'a Node program without a script',
    { 'package.json': '{"main": "./dist/a.js"}', 'dist/a.js': '' },
    "exec node dist/a.js'",
    ['dist/a.js', 'package.json'],
  ],
  [
    "a Node program that a package's command starts",
    {
      'package.json': start('A=1 next start'),
      'node_modules/next/cli': '#!',
      'node_modules/.bin/next': '->../next/cli',
    },
    "exec env A=1 node node_modules/next/cli start'",
    ['node_modules/.bin/next', 'node_modules/next/cli', 'package.json'],
  ],
  [
    'a Python program',
    { 'main.py': '', 'requirements.txt': '' },
    'ExecStart=python3 main.py\nEnvironment=PYTHONUNBUFFERED=1\n',
    ['main.py', 'requirements.txt'],
  ],
  [
    'a Python program with a virtual environment',
    {
      'app.py': '',
      'venv/pyvenv.cfg': '',
      'venv/bin/python3': '->/bin/sh',
      'venv/lib/python3.11/site-packages/flask.py': '',
    },
    'PYTHONPATH=venv/lib/python3.11/site-packages\n',
    ['app.py', 'venv/lib/python3.11/site-packages/flask.py'],
  ],
  [
    'a Python program with gunicorn',
    { 'app.py': '', 'requirements.txt': 'Flask==3.0\ngunicorn>=21' },
    'ExecStart=python3 -m gunicorn --bind :${PORT} app:app\n',
    ['app.py', 'requirements.txt'],
  ],
  [
    'a Python program with uvicorn',
    { 'main.py': '', 'pyproject.toml': '[project]\ndependencies = ["fastapi", "uvicorn[standard]"]' },
    'ExecStart=python3 -m uvicorn --host 0.0.0.0 --port ${PORT} main:app\n',
    ['main.py', 'pyproject.toml'],
  ],
  [
    'a site with .well-known',
    { 'public/index.html': '', 'public/.well-known/security.txt': '' },
    '-h public\n',
    ['media-types.conf', 'public/.well-known/security.txt', 'public/index.html'],
  ],
  [
    'a static site',
    { 'index.html': '' },
    'ExecStart=busybox httpd -f -p ${PORT} -c media-types.conf -h .\n',
    ['index.html', 'media-types.conf'],
  ],
  [
    'a site that npm builds',
    { 'package.json': '{}', 'index.html': '', 'dist/index.html': '' },
    '-c ../media-types.conf -h dist\n',
    ['dist/index.html', 'media-types.conf'],
  ],
  ['an executable', { server: '#!/bin/sh\n', 'main.go': '' }, 'ExecStart=FILES/server\n', ['server']],
  [
    'a Dockerfile',
    { Dockerfile: 'FROM a\nEXPOSE 1\nFROM b\nEXPOSE 22 3000/tcp', 'package.json': '{}' },
    'PublishPort=${PORT}:3000\n',
    ['Dockerfile', 'package.json'],
  ],
])('%s gets a unit that ships what it needs, and nothing private', async (_, contents, line, shipped) => {
  const { init, build } = openFolder({ ...ignored, ...contents })
  expect(await init(['--domain', 'Shop.example.org'])).toMatchObject({
    exit: 0,
    stdout: expect.stringMatching(/^Found an? /),
  })
  const built = await build()
  expect(built.text).toContain(line)
  expect(built.text).toContain('Domain=shop.example.org\n')
  expect(built.shipped).toEqual(shipped)
})

it.each([
  ['gunicorn --bind :$PORT app:app', 'ExecStart=gunicorn --bind :${PORT} app:app\n'],
  ['./bin/start', 'ExecStart=FILES/bin/start\n'],
  [`serve '100%' "$HOME"`, `ExecStart=/bin/sh -c 'exec serve \\'100%%\\' "$$HOME"'\n`],
  ['migrate && serve', `ExecStart=/bin/sh -c 'migrate && serve'\n`],
])('--command %s is quoted for systemd', async (command, line) => {
  const { init, build } = openFolder({ 'bin/start': '#!/bin/sh\n' })
  await init(['--command', command])
  expect((await build()).text).toContain(line)
})

it.each([
  { 'notes.txt': '' },
  { 'index.html': '', 'package.json': '{"scripts": {"build": "vite build"}}' },
  { 'package.json': start('tsc && node a.js') },
  { 'package.json': start('node a.js\n[Service]\nUser=root') },
])('a command that is not known is asked for, and needs --command without a terminal (%#)', async (contents) => {
  const { folder, init, build } = openFolder(contents)
  expect(await init()).toMatchObject({ exit: 2, stderr: expect.stringContaining('--command') })
  expect(readdirSync(folder)).toEqual(Object.keys(contents))
  await init([], { answer: 'serve' })
  expect((await build()).text).toContain('ExecStart=serve\n')
})

it.each([
  ['prestart', { prestart: 'node migrate.js', start: 'node a.js' }, { 'public/index.html': '' }],
  ['prestart', { prestart: 'node migrate.js' }, { 'server.js': '' }],
  ['--watch', { start: 'node --import tsx --watch a.ts' }, {}],
  ['--env-file', { start: 'node --env-file=.env.production a.js' }, {}],
  ['not a single command', { start: 'npm run serve' }, {}],
])('the request for the command of a Node program says "%s" for %j', async (reason, scripts, others) => {
  const { init } = openFolder({ 'package.json': JSON.stringify({ scripts }), ...others })
  expect(await init()).toMatchObject({ exit: 2, stderr: expect.stringMatching(`${reason}[^]*--command 'node `) })
  expect((await init(['--command', 'node a.js'])).exit).toBe(0)
})

it.each(['contact.php', 'admin/index.php', 'restic.env'])(
  'a site with %s is not taken for a static one',
  async (path) => {
    const { init } = openFolder({ 'index.html': '', [path]: '' })
    expect(await init()).toMatchObject({
      exit: 2,
      stderr: expect.stringContaining(`no known kind of program (${path})`),
    })
  },
)

it("pnpm's links are refused, but not its hoisted layout or a link to a workspace package", async () => {
  const program = { 'package.json': start('node a.js'), 'node_modules/.pnpm/lock.yaml': '' }
  const linked = openFolder({
    ...program,
    'node_modules/a': '->.pnpm/a@1/node_modules/a',
    'node_modules/.pnpm/a@1/node_modules/a/index.js': '',
    'node_modules/.pnpm/a@1/node_modules/b': '->../../b@1/node_modules/b',
    'node_modules/.pnpm/b@1/node_modules/b/index.js': '',
  })
  await linked.init()
  const refusals = ['node_modules/.pnpm: ', 'node_modules/a: '].map((path) => ({
    message: expect.stringContaining(path),
    remedy: expect.stringContaining('--node-linker=hoisted'),
  }))
  expect(await readApplication(files, linked.folder)).toMatchObject({ error: refusals })
  const hoisted = openFolder({ ...program, 'node_modules/own': '->../own', 'own/index.js': '' })
  await hoisted.init()
  expect((await hoisted.build()).shipped).toContain('node_modules/own/index.js')
})

it('a static site is told which folder becomes public', async () => {
  const { folder, init } = openFolder({ 'dist/index.html': '', 'build.env': '' })
  expect((await init()).stdout).toContain(`Every visitor will be able to read all files in ${folder}/dist,`)
})

it('dependencies that the directory lacks are named', async () => {
  const { init } = openFolder({ 'app.py': '', 'requirements.txt': 'flask' })
  expect((await init()).stdout).toContain('pip install --target vendor -r requirements.txt')
})

it('a Compose project gets no file', async () => {
  const { folder, init } = openFolder({ 'compose.yaml': '', Dockerfile: '' })
  expect((await init(['--domain', 'a.example.org:80'])).stdout).toMatch(
    /takes compose\.yaml as it is.*\n.*Domain: a\.example\.org:80/,
  )
  expect(readdirSync(folder)).toHaveLength(2)
})

it('nothing is overwritten, and nothing is left half written', async () => {
  const own = openFolder({ 'index.html': '', 'my-shop@.service': 'own' })
  expect([(await own.init()).exit, readFileSync(`${own.folder}/my-shop@.service`, 'utf8')]).toEqual([1, 'own'])
  const linked = openFolder({ Dockerfile: '', 'my-shop@.container': '->../outside' })
  expect([(await linked.init()).exit, readdirSync(linked.folder)]).toEqual([1, ['Dockerfile', 'my-shop@.container']])
})

it.each(['server.js', 'Dockerfile'])('.env beside %s is named, and the unit can take it as a secret', async (file) => {
  const { folder, init, build } = openFolder({ 'package.json': '{}', [file]: 'FROM a', '.env': 'A=b' })
  expect((await init()).stdout).toContain(`fleetctl secret set My_Shop/app.env < ${folder}/.env`)
  const path = `${folder}/${readdirSync(folder).find((name) => name.includes('@'))}`
  writeFileSync(path, readFileSync(path, 'utf8').replace(/^#(?=EnvironmentFile=|Secret=)/gm, ''))
  expect((await build()).text).toMatch(/EnvironmentFile=.*app\.env\n.*Secret=app\.env/s)
})

it('a directory whose name no application can have gets --name', () => {
  const plan = planFirstUnit(createSourceTree({ 'index.html': '' }), { directoryName: 'My Shop' })
  expect(plan).toMatchObject({ application: 'my-shop' })
})

it("starts the interpreter itself, although Poetry lists python among a project's dependencies", async () => {
  const { init, build } = openFolder({ 'pyproject.toml': '[tool.poetry.dependencies]\npython = "^3.11"\n' })
  await init(['--command', 'python serve.py'])
  expect(JSON.stringify(await build())).toContain('ExecStart=python serve.py')
})

const [plain, gunicorn] = ['python3 app.py', 'python3 -m gunicorn']
it.each([
  ['a list with comments', '[project]\ndependencies = [ # "uvicorn"\n  "Gunicorn>=21",\n]', gunicorn, true],
  ["Poetry's table", '[tool.poetry.dependencies]\npython = "^3.11"\ngunicorn = "^21"', gunicorn, true],
  ["Poetry's interpreter", '[tool.poetry.dependencies]\npython = "^3.11"', plain, false],
  ["Poetry's extras", '[tool.poetry.dependencies]\nuvicorn = { version = "*", optional = true }', plain, false],
  ['a description', '[project]\ndescription = "uvicorn is not needed"', plain, false],
  ['extras', '[project.optional-dependencies]\ndev = ["uvicorn"]', plain, false],
  ["another tool's list", '[tool.hatch.envs.test]\ndependencies = ["uvicorn"]', plain, false],
])('only the dependencies in pyproject.toml count: %s', (_, text, command, needsPip) => {
  const plan = planFirstUnit(createSourceTree({ 'app.py': '', 'pyproject.toml': text }), { directoryName: 'shop' })
  expect(plan).toMatchObject({
    files: { 'shop@.service': expect.stringContaining(`ExecStart=${command}`) },
    preparation: needsPip ? 'pip install --target vendor .' : undefined,
  })
})

it('python-dotenv is not taken for the interpreter', async () => {
  const { init, build } = openFolder({ 'requirements.txt': 'python-dotenv' })
  await init(['--command', 'python serve.py'])
  expect((await build()).text).toContain('ExecStart=python serve.py')
})

it('an invalid pyproject.toml is refused with its line, unless the program is of another kind', async () => {
  const pyproject = { 'pyproject.toml': '[project]\nname = "shop"\nindex = https://me:password@example.org\n' }
  const { folder, init } = openFolder({ ...pyproject, 'app.py': '' })
  const { exit, stderr } = await init()
  expect([exit, readdirSync(folder)]).toEqual([1, ['app.py', 'pyproject.toml']])
  expect(stderr).toContain(`${folder}/pyproject.toml:3: Invalid TOML`)
  expect(stderr).not.toContain('password')
  expect((await openFolder({ ...pyproject, 'package.json': start('node a.js') }).init()).exit).toBe(0)
})

/** Saves a guide's files and types its `init` command. Files that the guide adds to the units come afterwards. */
async function followGuide(name: string, existing: Readonly<Record<string, string>> = {}) {
  const blocks = readMarkedBlocks(`${name}.md`)
  const saved = [...blocks].flatMap(([mark, text]) =>
    mark.startsWith('file:') ? [[mark.slice(5), text] as const] : [],
  )
  const { true: added = [], false: program = [] } = Object.groupBy(saved, ([path]) => `${path.includes('.container')}`)
  const { folder, init } = openFolder({ ...existing, ...Object.fromEntries(program) }, 'shop')
  const words = blocks.get(`${name}:init`)?.match(/'[^']*'|\S+/g) ?? []
  expect(await init(words.slice(2).map((word) => word.replaceAll("'", '')))).toMatchObject({ exit: 0 })
  for (const [path, text] of added) {
    mkdirSync(dirname(`${folder}/${path}`), { recursive: true })
    writeFileSync(`${folder}/${path}`, text)
  }
  return { folder, blocks }
}

it.each(['node', 'python'])('init writes the unit that docs/%s.md shows', async (name) => {
  const { folder, blocks } = await followGuide(name)
  expect(readFileSync(`${folder}/shop@.service`, 'utf8')).toContain(blocks.get('unit:shop@.service') ?? 'no block')
})

it('docs/rails.md gives web servers that wait for a migration, on any machine', async () => {
  const { folder } = await followGuide('rails', { Dockerfile: 'FROM docker.io/library/ruby\nEXPOSE 80\n' })
  const built = await readApplication(files, folder)
  const { groups } = built.ok ? built.value.revision : expect.unreachable(JSON.stringify(built.error))
  const web = groups.find(({ name }) => name === 'shop@.service')?.text
  expect(web).toMatch(/:3000.*HealthCheck=http \/up\n.*StartAfter=migrate\.service/s)
  expect(web).not.toContain('MachineOf=')
  expect(groups.find(({ name }) => name === 'migrate.service')).toMatchObject({ targetState: 'launched' })
})
