import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { readApplication } from '../files/read-application.ts'
import { createFileReader } from './local-files.ts'

const read = (path: string, name?: string) => readApplication(createFileReader('/'), path, { name })

let top: string
const at = (path: string): string => join(top, 'shop', path)

function write(path: string, content: string | Uint8Array, mode = 0o644): void {
  writeFileSync(at(path), content)
  chmodSync(at(path), mode)
}

function linkToGit(target: string): void {
  mkdirSync(at('.git'))
  write('.git/config', 'token')
  symlinkSync(target, at('conf/x'))
}

beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'read-application-'))
  mkdirSync(at('conf'), { recursive: true })
  chmodSync(at('conf'), 0o755)
  write('web@.service', '[Service]\nExecStart=/bin/web %i\n[X-Fleet]\nReplicas=1\nFile=conf\n')
})
afterEach(() => rmSync(top, { recursive: true }))

it('reads bytes, modes and links within the directory, and names the application after it', async () => {
  write('conf/run', new Uint8Array([0, 255]), 0o755)
  symlinkSync('run', at('conf/alias'))
  symlinkSync('web@.service', at('web@eu.service'))
  symlinkSync('/dev/null', at('masked.service'))
  symlinkSync('/etc', at('.hidden'))
  expect(await read(`${at('')}/.`)).toMatchObject({
    value: {
      name: 'shop',
      revision: {
        groups: [{ name: 'web@.service', instances: [{ instance: 'eu' }] }],
        sources: [
          { path: 'conf/alias', isExecutable: true },
          { path: 'conf/run', isExecutable: true },
          { path: 'web@.service', isExecutable: undefined },
          { path: 'web@eu.service' },
        ],
      },
    },
  })
})

it.each([
  ['a repository', '.git', ['conf/a', 'web@.service']],
  ['no repository', 'other', ['conf/a', 'conf/dump.sql', 'web@.service']],
])('reads the .gitignore of a directory above only in a repository: %s', async (_, name, paths) => {
  mkdirSync(join(top, name))
  writeFileSync(join(top, '.gitignore'), '/shop/conf/*.sql')
  for (const path of ['conf/a', 'conf/dump.sql']) write(path, path)
  expect(await read(at(''))).toMatchObject({ value: { revision: { sources: paths.map((path) => ({ path })) } } })
})

it.each<[string, Record<string, string>]>([
  ["the user's patterns", { 'shop/.git/HEAD': '', '.config/git/ignore': '*.sql' }],
  [
    'core.excludesFile',
    { 'shop/.git/HEAD': '', '.gitconfig': '[core]\n\texcludesFile = "~/my list"', 'my list': '*.sql' },
  ],
  [
    'the patterns that a worktree shares',
    {
      'shop/.git': 'gitdir: ../main/worktrees/a',
      'main/worktrees/a/commondir': '../..\n',
      'main/info/exclude': '/conf/*.sql',
    },
  ],
])('leaves out what git ignores by %s', async (_, files) => {
  vi.stubEnv('HOME', top).stubEnv('XDG_CONFIG_HOME', '')
  onTestFinished(() => void vi.unstubAllEnvs())
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(top, path)), { recursive: true })
    writeFileSync(join(top, path), text)
  }
  for (const path of ['conf/a', 'conf/dump.sql']) write(path, path)
  expect(await read(at(''))).toMatchObject({
    value: { revision: { sources: [{ path: 'conf/a' }, { path: 'web@.service' }] } },
  })
})

it('names the application of a single file after the file, and ignores its neighbours', async () => {
  symlinkSync('/etc', at('other'))
  write('other.service', 'broken')
  expect(await read(at('web@.service'))).toMatchObject({ value: { name: 'web' } })
  expect(await read(at('web@.service'), 'blog')).toMatchObject({ value: { name: 'blog' } })
})

it.each<[string, () => unknown, string]>([
  ['a link that leaves the directory', () => symlinkSync('/etc/passwd', at('conf/x')), 'leaves the directory'],
  ['a link to the parent directory', () => symlinkSync('../..', at('conf/x')), 'leaves the directory'],
  ['a link to itself', () => symlinkSync('x', at('conf/x')), 'form a loop'],
  ['a link to its own directory', () => symlinkSync('.', at('conf/x')), 'a directory that contains it'],
  ['a link to a file of .git', () => linkToGit('../.git/config'), '.git may hold credentials'],
  ['a link to .git', () => linkToGit('../.git'), '.git may hold credentials'],
  ['a dangling link', () => symlinkSync('y', at('conf/x')), 'leads to no file'],
  ['a name that is not UTF-8', () => writeFileSync(Buffer.from(at('conf/\xff'), 'latin1'), ''), 'not valid UTF-8'],
  ['a pipe', () => execFileSync('mkfifo', [at('conf/x')]), 'a pipe'],
  ['a private file', () => write('conf/x', 'PASSWORD=a', 0o640), 'it is private'],
  ['a file in a private directory', () => [write('conf/x', 'a'), chmodSync(at('conf'), 0o700)], 'conf is private'],
])('refuses %s at the line that names it', async (_what, arrange, message) => {
  arrange()
  expect(await read(at(''))).toMatchObject({
    error: [{ path: at('web@.service'), line: 5, message: expect.stringContaining(message) }],
  })
})

it('refuses a link that leaves the directory, also if no unit names it', async () => {
  symlinkSync('/etc/passwd', at('x'))
  expect(await read(at(''))).toMatchObject({ error: [{ path: at('x'), line: 1 }] })
})

it('accepts a private file after the remedy', async () => {
  write('conf/x', 'a', 0o600)
  const refused = await read(at(''))
  execFileSync('sh', ['-c', /"(chmod .*?)"/.exec(refused.ok ? '' : (refused.error[0]?.remedy ?? ''))?.[1] ?? 'false'], {
    cwd: at(''),
  })
  expect((await read(at(''))).ok).toBe(true)
})

it('refuses a path that does not exist', async () => {
  expect(await read(at('nothing'))).toMatchObject({ error: [{ message: 'there is no such file or directory' }] })
})

it('seeds a writable mount with bytes, modes and the owner that the container runs as', async () => {
  const [uid, gid] = [process.getuid?.(), process.getgid?.()]
  write('db.container', `[Container]\nImage=docker.io/library/redis:7\nUser=${uid}\nVolume=./conf:/conf\n`)
  write('conf/run', new Uint8Array([0, 255]), 0o775)
  const built = await read(at(''))
  const blobs = built.ok ? [...built.value.blobs.values()].map((bytes) => new TextDecoder().decode(bytes)).join('') : ''
  for (const part of [`'./conf' 755 ${uid}:${gid}`, `'./conf/run' 775 ${uid}:${gid}`, "'AP8='"])
    expect(blobs).toContain(part)
})
