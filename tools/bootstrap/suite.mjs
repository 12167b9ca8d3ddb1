/**
 * `node tools/bootstrap/suite.mjs NAME [VITEST-FLAG…]`: runs one suite of tools/config/system-suites.mjs. nx calls it
 * after the build and the set-up of the suite's needs.
 */
import { filesOf, packagedCluster, systemSuites } from '../config/system-suites.mjs'
import { pathWith } from './needs.mjs'
import { findProgram, handOver, Refusal, repository, runMain } from './prepare.mjs'
import { labNameOf, removeLab } from './suite-lab.mjs'

await runMain(async () => {
  const [name, ...flags] = process.argv.slice(2)
  const suite = [packagedCluster, ...systemSuites].find((one) => one.name === name)
  if (suite === undefined) throw new Refusal(`there is no suite ${name}; list them with: npm test -- system --list`, 2)
  Object.assign(process.env, suite.env, { CLUSTER_LAB_NAME: labNameOf(suite), PATH: pathWith(suite.needs) })
  process.chdir(repository)
  try {
    if (suite.vectors !== undefined) return await handOver('tools/vectors/dist/vectors.js', [suite.vectors])
    return await handOver('node_modules/vitest/vitest.mjs', [...vitestArguments(suite), ...flags], findProgram('node'))
  } finally {
    removeLab(suite)
  }
})

function vitestArguments({ files, title }) {
  const labFolder = /^tools\/lab\/(e2e[^/]*)/.exec(files[0])?.[1]
  const config = labFolder ? 'tools/lab/vitest.config.ts' : 'tools/config/vitest.workspace.config.ts'
  const flags = [`--config=${repository}/${config}`, `--mode=${labFolder ?? 'system'}`, '--maxWorkers=1']
  if (title !== undefined) flags.push(`--testNamePattern=${title}`)
  return ['run', ...flags, ...filesOf({ files }).map((file) => `${repository}/${file}`)]
}
