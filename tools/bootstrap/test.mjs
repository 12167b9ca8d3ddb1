/**
 * `npm test`: every check there is, from a fresh clone. Parts: `npm test -- unit` (all but the lab), `npm test -- e2e`
 * (the lab alone), `npm test -- e2e --store etcd-v3` (the same on another store: kvd, fleetd, etcd-v2, etcd-v3 or machines),
 * `npm test -- containers` (machines with docker, then with podman; not part of the whole run),
 * `npm test -- trust` (machines that join by a token, with certificates of half a minute; not part of the whole run),
 * `npm test -- install` (docs/getting-started.md, typed on fresh machines from its first line to its last),
 * `npm test -- bundled` (the tests of libraries and programs on the Node of the package).
 * While you work: `npm test -- changed` checks what you changed since the branch left its upstream, `changed COMMIT` since
 * that commit. Closes with the line "N passed, N failed"; parts that this host cannot run are named with the reason.
 */
import { spawn, spawnSync } from 'node:child_process'
import { chmodSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { stripVTControlCharacters } from 'node:util'
import {
  build,
  ensureBrowser,
  ensureLabPrograms,
  ensurePackages,
  labObstacles,
  labProjects,
  packages,
  repository,
  runMain,
  step,
} from './prepare.mjs'

const allTests = 'tools/bootstrap/all-tests.vitest.config.ts'
const parts = ['unit', 'e2e', 'containers', 'install', 'trust', 'bundled']
/** What serves the lab's store; tools/lab/README.md says more. */
const stores = ['kvd', 'fleetd', 'etcd-v2', 'etcd-v3', 'machines']
/** What is in the package, and what makes it. */
const packageProjects = ['@cluster/package', '@cluster/kvctl', '@cluster/cactl', '@cluster/cloudinit']
/** The scenarios run from source, but what boots their cluster resolves the libraries as built. */
const labLibraries = ['@cluster/prelude', '@cluster/cli', '@cluster/daemon', '@cluster/vectors']
const tally = { passed: 0, failed: 0 }
const leftOut = []
const failures = []
const startMs = performance.now()

await runMain(async () => {
  const { words, store } = readWords(process.argv.slice(2))
  const [asked, ...more] = words
  if (asked === 'changed' && more.length < 2) return testChanged(more[0])
  if (more.length > 0 || (asked !== undefined && !parts.includes(asked))) {
    process.stderr.write(
      `"${words.join(' ')}" is not a part of the tests; use changed, ${parts.join(', ')}, or nothing for all\n`,
    )
    return 2
  }
  if (store !== undefined && (asked !== 'e2e' || !stores.includes(store))) {
    process.stderr.write(`--store goes with e2e and takes one of ${stores.join(', ')}\n`)
    return 2
  }
  // Debian's etcd is also what the store's contract and conformance tests start.
  const withEtcd = true
  const obstacles = labObstacles({ withEtcd })
  const withUnit = asked === undefined || asked === 'unit'
  const fromDebian = async () => {
    if (obstacles.length === 0) await ensureLabPrograms({ withEtcd })
    if (withUnit) await ensureBrowser()
  }
  await Promise.all([ensurePackages(), fromDebian()])
  if (asked === 'bundled') return testOnBundledNode()
  const withLab = asked !== 'unit' && obstacles.length === 0
  if (asked !== 'unit' && obstacles.length > 0) leftOut.push(['end-to-end scenarios in the lab', obstacles.join('; ')])
  if (withUnit) await runChecks()
  else if (withLab) await build([...labProjects, ...packageProjects, ...labLibraries])
  // The scenarios mostly wait for leases to run out: everything else is done meanwhile.
  const runLab = () => {
    if (asked === 'containers') return runContainers()
    if (asked === 'trust') return runVitest('certificates on real systemd machines', 'tools/lab/vitest.trust.config.ts')
    return asked === 'install' ? runInstalled([]) : runScenarios(store, asked === undefined)
  }
  const scenarios = withLab ? runLab() : undefined
  if (withUnit) await runVitest('unit, property, vector and contract tests', allTests)
  if (withLab && (asked === undefined || asked === 'e2e')) await runOverlay(store)
  await scenarios
  return conclude()
})

/** `--store KIND` and the rest; `e2e-etcd` and `e2e --etcd` are from when there was only one etcd. */
function readWords(args) {
  if (['e2e-etcd', 'e2e --etcd'].includes(args.join(' '))) return { words: ['e2e'], store: 'etcd-v2' }
  const at = args.findIndex((arg) => arg === '--store' || arg.startsWith('--store='))
  if (at < 0) return { words: args }
  const [name, value = args[at + 1] ?? ''] = args[at].split('=')
  return { words: args.toSpliced(at, name === args[at] ? 2 : 1), store: value }
}

/**
 * The inner loop: static checks of everything, and the tests that reach a changed file through their imports. The tests of
 * `tools` try whole programs and take minutes: they run for a change in their own package.
 */
async function testChanged(commit = git('merge-base', 'HEAD', '@{upstream}') || 'HEAD') {
  if (git('rev-parse', '--verify', '--quiet', `${commit}^{commit}`) === '') {
    process.stderr.write(`"${commit}" is not a commit; try: npm test -- changed HEAD~1\n`)
    return 2
  }
  const files = [
    ...git('diff', '--name-only', '--diff-filter=d', commit).split('\n'),
    ...git('ls-files', '--others', '--exclude-standard').split('\n'),
  ].filter((file) => file !== '')
  say(`${files.length} changed files since ${commit.slice(0, 12)}`)
  if (files.length === 0) return conclude()
  await ensurePackages()
  await Promise.all([checkStyle(files), checkLayers(), checkTypes()])
  const projects = packages.filter((folder) => !folder.startsWith('tools/') || files.some((f) => f.startsWith(folder)))
  if (projects.some((folder) => folder.startsWith('tools/'))) await build()
  const more = [`--changed=${commit}`, '--passWithNoTests', ...projects.map((folder) => `--project=${folder}`)]
  await runVitest('tests that reach a changed file', allTests, { more })
  if (files.some((file) => file.endsWith('.md')))
    await runVitest('links and citations', allTests, { more: ['tools/gates/test/references.test.ts'] })
  return conclude()
}

/** Machines run the Node of the package, which is newer than the one that the repository asks for. */
async function testOnBundledNode() {
  await build()
  const folder = mkdtempSync(`${tmpdir()}/cluster-bundled-`)
  try {
    // Some tests start programs as another user.
    chmodSync(folder, 0o755)
    await step('Making the package', process.execPath, ['tools/package/dist/package.js', '--quick', '--output', folder])
    const deb = readdirSync(folder).find((name) => name.endsWith('.deb'))
    await step('Unpacking it', 'dpkg-deb', ['--extract', `${folder}/${deb}`, folder])
    const bin = `${folder}/usr/lib/cluster/node/bin`
    const more = ['libs/*', 'apps/*', 'tools/vectors', 'tools/conformance'].map((name) => `--project=${name}`)
    const env = { PATH: `${bin}:${process.env.PATH}` }
    await runVitest('tests on the Node of the package', allTests, { node: `${bin}/node`, env, more })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
  return conclude()
}

/** What git answers, or nothing where it fails. */
function git(...args) {
  const { status, stdout } = spawnSync('git', args, { cwd: repository, encoding: 'utf8' })
  return status === 0 ? stdout.trim() : ''
}

function checkStyle(files) {
  const options = ['--error-on-warnings', '--no-errors-on-unmatched', '--files-ignore-unknown=true']
  return check('lint: biome', 'node_modules/.bin/biome', ['check', ...options, ...files])
}

function checkLayers() {
  const args = ['--config', '.dependency-cruiser.cjs', 'libs', 'apps', 'tools']
  return check('lint: layers', 'node_modules/.bin/depcruise', args)
}

async function runChecks() {
  // Each of the two keeps one processor busy.
  await Promise.all([
    checkLayers(),
    check('nothing unused: knip', 'node_modules/.bin/knip', ['--no-progress', '--treat-config-hints-as-errors']),
  ])
  await checkStyle(['.'])
  await checkTypes()
  await checkProjects('build')
}

/** What machines of the lab boot from; a failure is told by the first scenario, which tries again. */
async function makeRoot() {
  const args = ['tools/lab/dist/lab.js', 'root']
  await step('Making the root file system of the lab', process.execPath, args).catch(() => undefined)
}

/**
 * On real systemd machines: all on one store. The whole run adds what it has time for on Debian's etcd: a store in trouble by
 * the v2 API, lost machines and a move by the v3 API. What waits longest for leases to run out has a lab of its own.
 */
async function runScenarios(store = process.env.CLUSTER_LAB_STORE || 'kvd', isWhole) {
  await makeRoot()
  const own = process.env.CLUSTER_LAB_NAME || 'e2e'
  const on = (kind, title, more, suffix = '') => {
    const CLUSTER_LAB_NAME = suffix === '' ? own : `${own.slice(0, 4)}${suffix}`
    const env = { CLUSTER_LAB_STORE: kind, CLUSTER_LAB_NAME }
    return runVitest(`${title}, on ${kind}`, 'tools/lab/vitest.e2e.config.ts', { env, more })
  }
  await Promise.all([
    on(store, 'end-to-end scenarios on real systemd machines', ['--exclude=**/control-plane*']),
    ...(store === 'machines' ? [] : [on(store, 'end-to-end scenarios of a store in trouble', ['control-plane'], 'cp')]),
    ...(isWhole
      ? [
          runInstalled(['one-machine']),
          on('etcd-v2', 'end-to-end scenarios of a store in trouble', ['control-plane'], 'e2'),
          on('etcd-v3', 'end-to-end scenarios of lost machines and a move', ['machine-loss', 'moving-store'], 'e3'),
        ]
      : []),
  ])
  if (store === 'kvd') await runVectors('recorded dialogues of fleetctl on real machines', 'fleetctl-lab')
}

/** One after the other: each keeps both processors busy. */
async function runContainers() {
  await runVitest('machines from #cloud-config documents', 'tools/lab/vitest.cloud-config.config.ts')
  for (const engine of ['docker', 'podman']) {
    const env = { CLUSTER_LAB_CONTAINERS: engine }
    await runVitest(`containers on real systemd machines, with ${engine}`, 'tools/lab/vitest.containers.config.ts', {
      env,
    })
  }
}

/** What people install, on machines that have nothing of ours. */
function runInstalled(more) {
  const env = { CLUSTER_LAB_NAME: `${(process.env.CLUSTER_LAB_NAME || 'e2e').slice(0, 4)}in` }
  return runVitest('the package on fresh machines', 'tools/lab/vitest.install.config.ts', { env, more })
}

/** The overlay in network namespaces: what was recorded of the original, and what packets must do. */
async function runOverlay(store = process.env.CLUSTER_LAB_STORE || 'kvd') {
  await runVectors('recorded overlays', 'flannel-lab')
  const env = { CLUSTER_LAB_STORE: store }
  await runVitest(`the overlay between machines, on ${store}`, 'tools/lab/vitest.overlay.config.ts', { env })
}

/** A recorded set that makes a lab of its own. */
async function runVectors(title, set) {
  const { output, code, seconds } = await run(title, ['tools/vectors/dist/vectors.js', set])
  const [, passed, failed] = /^(\d+) passed, (\d+) failed$/m.exec(output) ?? []
  if (passed === undefined) count(title, code === 0, output, seconds)
  else {
    tally.passed += Number(passed)
    tally.failed += Number(failed)
    if (code !== 0) {
      failures.push(title)
      process.stdout.write(`${output.trimEnd()}\n`)
    }
    say(`${title}: ${passed} passed, ${failed} failed (${seconds} s)`)
  }
}

function conclude() {
  for (const [part, reason] of leftOut) process.stdout.write(`not run: ${part}: ${reason}\n`)
  for (const failure of failures) process.stdout.write(`failed: ${failure}\n`)
  process.stdout.write(`total time: ${Math.round((performance.now() - startMs) / 1000)} s\n`)
  process.stdout.write(`${tally.passed} passed, ${tally.failed} failed\n`)
  return tally.failed === 0 ? 0 : 1
}

/** One check that counts as one test. */
async function check(title, file, args) {
  const { code, output, seconds } = await run(title, [file, ...args])
  count(title, code === 0, output, seconds)
}

/** All projects as one program, which takes a tenth of the time that one after the other takes; each counts as one test. */
async function checkTypes() {
  const { code, output, seconds } = await run('types', ['node_modules/@typescript/native/bin/tsc', '-p', '.'])
  const failed = new Set(
    [...output.matchAll(/^((?:libs|apps|tools)\/[^/]+)\/.*: error /gm)].map(([, project]) => project),
  )
  countProjects('types', packages.length, [...failed], { code, output, seconds })
}

/** One nx target over all projects; each project counts as one test. */
async function checkProjects(target) {
  const args = ['node_modules/.bin/nx', 'run-many', '-t', target, '--output-style=static']
  const { code, output, seconds } = await run(target, args)
  const projects = Number(/Running target \S+ for (\d+) projects/.exec(output)?.[1] ?? 0)
  const failed = [...output.matchAll(/^\s*- (\S+):(\w+)\s*$/gm)].flatMap(([, project, of]) =>
    of === target ? [project] : [],
  )
  countProjects(target, projects, failed, { code, output, seconds })
}

function countProjects(what, total, failed, { code, output, seconds }) {
  if (total === 0 || (code !== 0) !== failed.length > 0) {
    count(what, code === 0, output, seconds)
    return
  }
  tally.passed += total - failed.length
  tally.failed += failed.length
  for (const project of failed) failures.push(`${what} of ${project}`)
  if (failed.length > 0) process.stdout.write(`${output.trimEnd()}\n`)
  say(`${what}: ${total - failed.length} projects passed, ${failed.length} failed (${seconds} s)`)
}

/** One vitest run; its own report goes to the terminal, and its figures into the tally. Several may run at once. */
async function runVitest(title, config, { env = {}, more = [], node = process.execPath } = {}) {
  const folder = mkdtempSync(`${tmpdir()}/cluster-test-`)
  const report = `${folder}/report.json`
  const args = ['run', ...more, `--config=${config}`, '--reporter=default', '--reporter=json']
  say(`${title} …`)
  try {
    const code = await new Promise((resolve, reject) => {
      const child = spawn(
        node,
        ['node_modules/.bin/vitest', ...args, `--outputFile.json=${report}`],
        // Not the terminal itself: there vitest redraws its lines over those of others.
        { cwd: repository, stdio: ['ignore', 'pipe', 'pipe'], env: { ...process.env, ...env } },
      )
      for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => process.stdout.write(chunk))
      child.on('error', reject)
      child.on('close', (exit) => resolve(exit ?? 1))
    })
    countReport(title, code, existsSync(report) ? JSON.parse(readFileSync(report, 'utf8')) : undefined)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

function countReport(title, code, report) {
  if (report === undefined) {
    tally.failed += 1
    failures.push(`${title}: no report was written`)
    return
  }
  const results = report.testResults ?? []
  const tests = results.flatMap((file) => file.assertionResults.map((test) => ({ ...test, file: file.name })))
  const failed = tests.filter(({ status }) => status === 'failed')
  // A file that cannot even be loaded has no tests to count, and must not pass for that.
  const broken = results.filter(
    (file) => file.status === 'failed' && !file.assertionResults.some((test) => test.status === 'failed'),
  )
  const skipped = tests.filter(({ status }) => status !== 'failed' && status !== 'passed')
  tally.passed += tests.filter(({ status }) => status === 'passed').length
  tally.failed += failed.length + broken.length
  for (const test of failed) {
    failures.push(`${test.file.replace(`${repository}/`, '')}: ${test.fullName}${reasonOf(test)}`)
  }
  for (const file of broken) failures.push(`${file.name.replace(`${repository}/`, '')}: ${file.message}`)
  if (skipped.length > 0) {
    const names = skipped.slice(0, 5).map(({ fullName }) => fullName)
    leftOut.push([`${skipped.length} tests that cannot run on this host`, names.join('; ')])
  }
  if (code !== 0 && failed.length + broken.length === 0) {
    tally.failed += 1
    failures.push(`${title}: vitest ended with code ${code} though no test failed (see its report above)`)
  }
}

/** What was expected, and where: who sees only the end of a log can still tell what went wrong. */
function reasonOf({ failureMessages: [message = ''] }) {
  const lines = stripVTControlCharacters(message).split('\n')
  const said = lines.findIndex((line) => /^\s+at /.test(line))
  const place = lines.find((line) => line.includes(`${repository}/`) && !line.includes('node_modules'))
  const reason = [...lines.slice(0, said === -1 ? undefined : said), ...(place === undefined ? [] : [place.trim()])]
  return reason
    .filter((line) => line.trim() !== '')
    .slice(0, 20)
    .map((line) => `\n    ${line.slice(0, 600)}`)
    .join('')
}

function count(title, isGood, output, seconds) {
  tally[isGood ? 'passed' : 'failed'] += 1
  if (isGood) {
    say(`${title}: passed (${seconds} s)`)
    return
  }
  failures.push(title)
  process.stdout.write(`${output.trimEnd()}\n`)
  say(`${title}: failed (${seconds} s)`)
}

function run(title, args) {
  const stepMs = performance.now()
  const pulse = setInterval(() => say(`${title}: ${Math.round((performance.now() - stepMs) / 1000)} s …`), 15_000)
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, args, {
      cwd: repository,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, NX_DAEMON: 'false', NX_TUI: 'false', NO_COLOR: '1', FORCE_COLOR: '0' },
    })
    let output = ''
    child.stdout.setEncoding('utf8').on('data', (chunk) => (output += chunk))
    child.stderr.setEncoding('utf8').on('data', (chunk) => (output += chunk))
    child.on('error', (error) => {
      clearInterval(pulse)
      reject(error)
    })
    child.on('close', (code) => {
      clearInterval(pulse)
      resolve({ code: code ?? 1, output, seconds: Math.round((performance.now() - stepMs) / 1000) })
    })
  })
}

function say(text) {
  process.stdout.write(`${text}\n`)
}
