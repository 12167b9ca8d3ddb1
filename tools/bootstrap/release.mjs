/** `npm run release`, `npm run registry`, `npm run pack` and the check for advisories. The first argument says which. */
import { build, ensurePackages, handOver, runMain } from './prepare.mjs'

await runMain(async () => {
  const args = process.argv.slice(2)
  // Without `--` before it, npm takes `--dry-run` for itself, and passes it on to every npm command below.
  if (process.env.npm_config_dry_run === 'true') args.push('--dry-run')
  delete process.env.npm_config_dry_run
  await ensurePackages()
  await build(['@cluster/release'])
  return handOver('tools/release/dist/release.js', args)
})
