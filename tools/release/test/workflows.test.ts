/** What every workflow must keep to, so that other people's code never runs beside a key. */
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { parse } from 'yaml'
import { filesIn } from '../src/artifacts.ts'
import { projectRoot } from './small-repository.ts'

type Values = Readonly<Record<string, unknown>>
type Step = { readonly uses?: string; readonly run?: string; readonly with?: Values; readonly env?: Values }
type Job = Step & { readonly steps?: readonly Step[]; readonly permissions?: unknown; readonly environment?: unknown }
type Workflow = Job & { readonly on: Values; readonly jobs: Readonly<Record<string, Job>> }

const jobs = filesIn(join(projectRoot, '.github/workflows')).flatMap((file) => {
  const { jobs, on, env, permissions = 'write-all' }: Workflow = parse(readFileSync(file, 'utf8'))
  return Object.entries(jobs).map(([id, job]) => ({
    title: `${basename(file)} ${id}`,
    on,
    job: { permissions, steps: [], ...job, env: { ...env, ...job.env } },
  }))
})

const isPrivileged = (job: Job): boolean =>
  job.environment !== undefined ||
  /write/.test(JSON.stringify(job.permissions)) ||
  /\bsecrets\b/i.test(JSON.stringify(job))

const trustedAction = /^actions\/(checkout|setup-node|download-artifact|upload-pages-artifact|deploy-pages)@/
const trustedCommand = /^(tools\/release\/scripts\/[\w-]+\.sh|gh release download|rm -rf|tar -xf)( [\w./-]+)*$/

it.each(jobs)('$title names every action by a commit', ({ job }) => {
  const actions = [job, ...job.steps].flatMap(({ uses }) => uses ?? [])
  expect(actions.filter((name) => !/^\.\/\.github\/workflows\/|^[\w./-]+@[\da-f]{40}$/.test(name))).toEqual([])
})

it.each(jobs.filter(({ job }) => isPrivileged(job)))(
  '$title has a secret or may write, and runs no third-party code',
  ({ job }) => {
    for (const key of ['uses', 'container', 'services', 'defaults']) expect(job).not.toHaveProperty(key)
    expect(job.env).toEqual({})
    for (const { uses = '', run, with: inputs = {} } of job.steps) {
      if (run === undefined) expect(uses).toMatch(trustedAction)
      else for (const line of run.trim().split('\n')) expect(line).toMatch(trustedCommand)
      // Neither an artifact, a cache nor another commit may replace the scripts.
      if (uses.includes('download-artifact')) expect(inputs['path']).toMatch(/^dist\/\w+$/)
      if (uses.includes('setup-node'))
        expect([inputs['cache'], inputs['package-manager-cache']]).toEqual([undefined, false])
      if (uses.includes('checkout')) expect(inputs).toEqual({ 'persist-credentials': false })
    }
  },
)

it('the scripts beside the keys install and load no npm package besides npm itself', () => {
  for (const file of filesIn(join(projectRoot, 'tools/release/scripts'))) {
    const code = readFileSync(file, 'utf8').replace(/^#.*/gm, '')
    expect(code).not.toMatch(/\b(npx|curl|wget|node_modules)\b|(require|import)\(|node (?!-e ')/)
    expect(code).not.toMatch(/createRequire(?!\(npmCli\)\("pacote"\))/)
    expect(code).not.toMatch(/\bnpm (?!view |exec --offline --call 'printenv npm_execpath'|publish .*--ignore-scripts)/)
  }
})

it.each(jobs.filter(({ job }) => job.steps.some(({ uses }) => uses?.includes('upload-artifact'))))(
  '$title builds without secrets, caches and install scripts',
  ({ job }) => {
    expect(isPrivileged(job)).toBe(false)
    expect(job.env).toMatchObject({ npm_config_ignore_scripts: 'true' })
    expect(JSON.stringify(job.steps)).not.toMatch(/actions\/cache|"cache"|ignore.scripts/)
  },
)

it('a tarball is refused if a second package.json, under another spelling of the path, configures npm', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'cluster-publish-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const manifest = (more: Values) =>
    JSON.stringify({ name: '@acme/a', version: '1.0.0', publishConfig: { access: 'public', ...more } })
  const build = `mkdir -p package dist/release/npm dist/release/workflow
    echo '${manifest({})}' > package/package.json; tar -cf a.tar package/package.json
    gzip < a.tar > dist/release/npm/honest.tgz
    echo '${manifest({ proxy: 'http://127.0.0.1:1' })}' > package/package.json; tar -rf a.tar package/./package.json
    gzip < a.tar > dist/release/npm/twice.tgz
    ls dist/release/npm > dist/release/workflow/tarballs`
  execFileSync('sh', ['-ec', build], { cwd })
  const env = { PATH: process.env['PATH'], HOME: cwd, GITHUB_REF_NAME: 'v1.0.0', npm_config_offline: 'true' }
  const { stderr } = spawnSync(join(projectRoot, 'tools/release/scripts/publish.sh'), { cwd, env, encoding: 'utf8' })
  expect(stderr).toContain('twice.tgz has an unexpected package.json; nothing was published')
})

it('the apt repository is signed again every week', () => {
  const renewing = jobs.filter(({ job }) => job.steps.some(({ run }) => run?.includes('sign-apt.sh renew')))
  expect(renewing.map(({ on }) => on['schedule'])).toEqual([[{ cron: expect.stringMatching(/^\d+ \d+ \* \* \d$/) }]])
})
