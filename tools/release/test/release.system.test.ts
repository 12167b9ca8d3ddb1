/** The built program, with real git, nx, npm and Verdaccio, on a small repository. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, it, onTestFinished } from 'vitest'
import { openLoopbackRegistry } from '../src/loopback-registry.ts'
import { readProject } from '../src/project.ts'
import { commitVersion } from '../src/release.ts'
import { run } from '../src/run-program.ts'
import { createSmallRepository, projectRoot } from './small-repository.ts'

type Repository = ReturnType<typeof createSmallRepository>

const program = join(projectRoot, 'tools/release/dist/release.js')

const runProgram = ({ root, env }: Repository, args: string, more: Record<string, string> = {}): Promise<string> =>
  run(process.execPath, [program, ...args.split(' ')], { cwd: root, env: { ...env, ...more } })

const gitState = ({ git }: Repository): readonly string[] => [
  git('show-ref', '--head'),
  git('status', '--porcelain'),
  git('count-objects'),
  git('ls-remote', 'origin'),
]

/** Types the commands in an empty project, and returns what the library then exports. */
async function answerAfter(repository: Repository, commands: string): Promise<string> {
  repository.write('../user/package.json', '{}')
  const script = `(${commands}) >&2 && node -e "import('@acme/app').then(({ answer }) => console.log(String(answer)))"`
  return await run('sh', ['-ec', script], { cwd: join(repository.root, '../user'), env: { npm_config_audit: 'false' } })
}

it('a dry run writes all files, from uncommitted changes too, and changes nothing in git', async () => {
  using repository = createSmallRepository()
  repository.write('package.json', repository.read('package.json').replace('@acme', '@other'))
  const before = gitState(repository)
  expect(await runProgram(repository, 'release minor --dry-run')).toContain('Dry run of 0.2.0')
  expect(gitState(repository)).toEqual(before)
  expect(repository.takeCalls()).toEqual(['gates all', 'gates system packages'])

  const checked = await run('sha256sum', ['--check', 'SHA256SUMS'], { cwd: join(repository.root, 'dist/release') })
  expect(checked.split('\n')).toEqual(
    ['cluster-0.2.0.cdx.json', 'cluster_0.2.0_amd64.deb', 'cluster_0.2.0_arm64.deb']
      .concat('npm/other-app-0.2.0.tgz', 'npm/other-base-0.2.0.tgz')
      .map((file) => `${file}: OK`),
  )
  expect(repository.read('dist/release/cluster_0.2.0_amd64.deb')).toContain('--url https://acme.github.io/cluster/apt')
  const { components } = JSON.parse(repository.read('dist/release/cluster-0.2.0.cdx.json'))
  expect(components.map((component: Record<string, string>) => component['bom-ref'])).toEqual(
    expect.arrayContaining(['@other/app@0.2.0', '@other/tool@0.2.0', 'node@26.0.0-arm64']),
  )
})

it('nx sets the version in a clone of this repository, whose plugin the small one lacks', async () => {
  const clone = mkdtempSync(join(tmpdir(), 'cluster-version-'))
  onTestFinished(() => rmSync(clone, { recursive: true }))
  await run('git', ['clone', '-c', 'user.name=Ann', '-c', 'user.email=ann@example.org', projectRoot, '.'], {
    cwd: clone,
  })
  await commitVersion(clone, '999.0.0')
  expect(readProject(clone).version).toBe('999.0.0')
  expect(await run('git', ['status', '--porcelain'], { cwd: clone })).toBe('')
  expect(await run('git', ['tag', '--points-at', 'HEAD'], { cwd: clone })).toContain('v999.0.0')
})

it.each([
  ['--publish --dry-run', 'contradicts'],
  ['--publish --quick', 'only for dry runs'],
  ['--registry http://127.0.0.1:1', 'needs --publish'],
])('%s is a usage error', async (flags, message) => {
  const refused = run(process.execPath, [program, 'release', ...flags.split(' ')], { cwd: import.meta.dirname })
  await expect(refused).rejects.toThrow(new RegExp(`code 2\n.*${message}`))
})

it('a failed gate leaves no commit, no tag and no file', async () => {
  using repository = createSmallRepository()
  const before = gitState(repository)
  await expect(runProgram(repository, 'release --publish', { FAIL: 'gates' })).rejects.toThrow('npm test -- all ended')
  expect(gitState(repository)).toEqual(before)
  expect(existsSync(join(repository.root, 'dist'))).toBe(false)
})

it('a checkout that changes during its tests is not released', async () => {
  using repository = createSmallRepository()
  await expect(runProgram(repository, 'release --publish', { FAIL: 'edit' })).rejects.toThrow(
    'changed while it was tested',
  )
})

it('the same command completes a release that failed between two packages', async () => {
  using repository = createSmallRepository()
  await using registry = await openLoopbackRegistry()
  const { git, read } = repository
  const command = `release minor --publish --registry ${registry.url}`
  // The registry that the user has configured for the scope must not get the packages.
  appendFileSync(registry.env.npm_config_userconfig, '@acme:registry=http://127.0.0.1:1/\n')
  const env = { ...registry.env, DESTINATION: registry.url }
  await expect(runProgram(repository, command, { ...env, FAIL: 'acme-base-0.2.0.tgz' })).rejects.toThrow(
    /published @acme\/app@0\.2\.0.*run the same command again/s,
  )
  repository.takeCalls()
  expect(await runProgram(repository, command, env)).toContain('Published 0.2.0')
  expect(repository.takeCalls()).not.toContain('gates all')
  expect(await answerAfter(repository, `npm install @acme/app@0.2.0 --@acme:registry=${registry.url}`)).toBe('42')

  expect(git('log', '--format=%s by %an%d', '--decorate-refs=refs/tags')).toBe(
    'release: 0.2.0 by Ann (tag: v0.2.0)\nfirst by Ann',
  )
  expect(git('status', '--porcelain')).toBe('')
  expect(git('ls-remote', '--tags', 'origin')).toBe('')
  expect(() => git('grep', '--fixed-strings', '0.1.0')).toThrow()
  expect(read('apps/tool/src/version.ts')).toMatch(/version = '0\.2\.0'\n.*'2\.3\.8'/)
  expect(read('CHANGELOG.md')).toMatch(/^## 0\.2\.0 — \d{4}-\d\d-\d\d$/m)

  git('commit', '--amend', '--message', 'another commit')
  git('tag', '--force', 'v0.2.0')
  await expect(runProgram(repository, command, env)).rejects.toThrow('@acme/app@0.2.0 from another commit')
})

it('a release is pushed after origin has moved, and the workflow publishes it with provenance', async () => {
  using repository = createSmallRepository()
  await using registry = await openLoopbackRegistry()
  const { git, root } = repository
  git('fetch', 'origin')
  git('branch', '--set-upstream-to=origin/main')
  // Someone else's commit arrives while the release is pushed.
  const other = git('commit-tree', '-p', 'HEAD', '-m', 'other', 'HEAD^{tree}')
  git('push', 'origin', `${other}:refs/heads/other`)
  repository.write('../origin.git/hooks/pre-receive', `#!/bin/sh\nrm "$0"; echo ${other} > refs/heads/main; exit 1\n`)
  const failure = await runProgram(repository, 'release --publish').catch(String)
  expect(git('ls-remote', '--tags', 'origin')).toBe('')
  await run('sh', ['-ec', /first: (git .*)/.exec(failure)?.[1] ?? `false # ${failure}`], { cwd: root })
  expect(await runProgram(repository, 'release --publish')).toContain('Pushed v0.1.0')
  expect(git('ls-remote', 'origin', 'main', 'v0.1.0^{}').match(/^\w+/gm)).toEqual(
    Array(2).fill(git('rev-parse', 'HEAD')),
  )
  expect(new Set(repository.takeCalls())).toEqual(new Set(['gates all', 'gates system packages']))

  git('checkout', '--detach', 'v0.1.0')
  appendFileSync(registry.env.npm_config_userconfig, `@acme:registry=${registry.url}\n`)
  const workflow = {
    ...registry.env,
    GITHUB_ACTIONS: 'true',
    GITHUB_REF_NAME: 'v0.1.0',
    GITHUB_SERVER_URL: 'https://github.com',
    GITHUB_REPOSITORY: 'acme/cluster',
  }
  expect(await runProgram(repository, 'release --publish', workflow)).toContain('Built 0.1.0')
  expect(repository.takeCalls()).toEqual([])
  const publishJob = (more = {}) =>
    run(join(projectRoot, 'tools/release/scripts/publish.sh'), [], {
      cwd: root,
      env: { ...repository.env, ...workflow, ...more },
    })
  const publish = ['app', 'base'].map((name) => `npm publish acme-${name}-0.1.0.tgz --provenance=true`)
  const upload = `gh release upload v0.1.0 --clobber SHA256SUMS apt.tar cluster-0.1.0.cdx.json cluster_0.1.0_amd64.deb cluster_0.1.0_arm64.deb`
  await expect(publishJob({ FAIL: 'upload' })).rejects.toThrow('code 1')
  const create = 'gh release create v0.1.0 --draft --verify-tag --title 0.1.0'
  expect(repository.takeCalls()).toEqual([...publish, create, upload])
  await publishJob()
  expect(repository.takeCalls()).toEqual([...publish, upload, 'gh release edit v0.1.0 --draft=false'])
  expect(repository.read('../calls.notes')).toBe(
    '- The [first](https://github.com/acme/cluster/blob/v0.1.0/libs/base) of `@acme/base`.',
  )

  const publishConfig = { access: 'public', proxy: 'http://127.0.0.1:1' }
  repository.write('package/package.json', JSON.stringify({ name: '@acme/app', version: '0.1.0', publishConfig }))
  await run('tar', ['-czf', 'dist/release/npm/acme-app-0.1.0.tgz', 'package'], { cwd: root })
  await expect(publishJob()).rejects.toThrow('unexpected package.json')
  expect(repository.takeCalls()).toEqual([])
})

it('pack prints a command that installs a library without a registry', async () => {
  using repository = createSmallRepository()
  await runProgram(repository, 'pack base')
  expect(readdirSync(join(repository.root, 'dist/npm'))).toEqual(['acme-base-0.1.0.tgz'])
  expect(await answerAfter(repository, `${await runProgram(repository, 'pack @acme/app')} --offline`)).toBe('42')
})

it('registry serves the packages to the commands that it prints, read-only, until it is interrupted', async () => {
  using repository = createSmallRepository()
  const child = spawn(process.execPath, [program, 'registry', '--port', '0'], { cwd: repository.root })
  onTestFinished(() => void child.kill())
  const [closed, errors] = [once(child, 'close'), text(child.stderr)]
  const printed = String(await Promise.race([once(child.stdout, 'data'), errors]))
  const [configure = printed] = /npm config .*/.exec(printed) ?? []
  expect(await answerAfter(repository, `${configure} && npm install @acme/app`)).toBe('42')

  const [url = ''] = /http:\S+/.exec(printed) ?? []
  const put = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{}' }
  expect((await fetch(`${url}@acme%2fapp`, put)).status).toBe(401)
  await expect(runProgram(repository, `registry --port ${new URL(url).port}`)).rejects.toThrow('-- --port 0')
  child.kill('SIGINT')
  expect(await closed).toEqual([0, null])
})
