/** `npm run package`: a Debian package, tarballs and an apt repository of the programs, with the Node that they need. */
import { build, ensurePackages, handOver, runMain } from './prepare.mjs'

const programs = ['fleetd', 'fleetctl', 'kvd', 'kvctl', 'flanneld', 'cactl', 'cloudinit'].map(
  (name) => `@cluster/${name}`,
)

await runMain(async () => {
  await ensurePackages()
  await build(['@cluster/package', ...programs])
  return handOver('tools/package/dist/package.js', process.argv.slice(2))
})
