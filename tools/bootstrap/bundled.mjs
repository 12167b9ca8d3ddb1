/** Runs the tests of libraries and programs on the Node of the package, which is newer than the one the repository needs. */
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { repository, runMain, step } from './prepare.mjs'

await runMain(async () => {
  const folder = mkdtempSync(`${tmpdir()}/cluster-bundled-`)
  try {
    // Some tests start programs as another user.
    chmodSync(folder, 0o755)
    await step('Making the package', process.execPath, ['tools/package/dist/package.js', '--quick', '--output', folder])
    const deb = readdirSync(folder).find((name) => name.endsWith('.deb'))
    await step('Unpacking it', 'dpkg-deb', ['--extract', `${folder}/${deb}`, folder])
    const bin = `${folder}/usr/lib/cluster/node/bin`
    const projects = ['libs/*', 'apps/*', 'tools/vectors', 'tools/conformance*'].map((name) => `--project=${name}`)
    const args = ['node_modules/.bin/vitest', 'run', '--config=tools/config/vitest.workspace.config.ts', ...projects]
    const env = { ...process.env, PATH: `${bin}:${process.env.PATH}` }
    return spawnSync(`${bin}/node`, args, { cwd: repository, env, stdio: 'inherit' }).status ?? 1
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})
