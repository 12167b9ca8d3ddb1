/**
 * `npm start` of apps/fleetd and apps/flanneld: from a fresh clone to one running daemon.
 * Usage: `node start-daemon.mjs fleetd|flanneld [FLAG…]`; the flags are the daemon's.
 */
import { handOver, hasProgram, installPackages, Refusal, repository, runMain } from './prepare.mjs'

const [daemon, ...args] = process.argv.slice(2)
const projects = { fleetd: ['@cluster/fleetd', '@cluster/fleetctl'], flanneld: ['@cluster/flanneld', '@cluster/kvctl'] }

await runMain(async () => {
  if (!Object.hasOwn(projects, daemon)) throw new Refusal('usage: start-daemon.mjs fleetd|flanneld [FLAG…]', 2)
  if (process.platform !== 'linux') throw new Refusal(`${daemon} needs Linux; this is ${process.platform}`)
  const onlyPrints = args.some((arg) => /^--?(h|help|version)$/.test(arg))
  if (daemon === 'flanneld' && !onlyPrints) {
    requireRoot()
    await ensureNetworkPrograms()
  }
  const code = await handOver('tools/bootstrap/build-as-owner.mjs', [...projects[daemon], '@cluster/lab'])
  if (code !== 0) return code
  // npm runs a script in the folder of its package, but a relative path in a flag is meant from the user's folder.
  process.chdir(process.env.INIT_CWD ?? '.')
  return handOver(`tools/lab/dist/start-${daemon}.js`, args)
})

function requireRoot() {
  if (process.geteuid() === 0) return
  // The flags are not repeated, because one of them may be a password.
  const flags = args.length === 0 ? '' : ', with your flags after " -- "'
  throw new Refusal(
    'flanneld needs root, because it creates a network device, routes and filter rules.\n' +
      `Run this in ${repository}${flags}:\n\n` +
      '  sudo env "PATH=$PATH" npm start -w apps/flanneld\n',
  )
}

/** Installs the programs that flanneld calls, where apt can do that. */
async function ensureNetworkPrograms() {
  const missing = [
    ...(hasProgram('ip') && hasProgram('bridge') ? [] : ['iproute2']),
    ...(hasProgram('nft') || hasProgram('iptables') ? [] : ['nftables']),
  ]
  if (missing.length > 0 && !hasProgram('apt-get'))
    throw new Refusal(`flanneld needs ${missing.join(' and ')}: install it with the package manager of this system`)
  await installPackages(missing)
}
