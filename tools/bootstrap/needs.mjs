/**
 * What a test suite can need beyond the repository, and how the host gets it.
 *
 * @typedef {object} Need
 * @property {number} seconds how long its set-up takes on a fresh machine with two cores
 * @property {() => string[]} [obstacles] why this host cannot provide it
 * @property {() => Promise<unknown>} [install] runs before nx, one at a time, because apt has a lock
 * @property {string} [command] runs as an nx task after the build, beside other suites
 * @property {string} [bin] a folder that the suite gets first in its PATH
 */
import { existsSync } from 'node:fs'
import { ensureEtcdE2e, etcdE2eFolder } from './etcd-e2e.mjs'
import {
  ensureLabPrograms,
  hasProgram,
  installPackages,
  labObstacles,
  programCache,
  Refusal,
  step,
} from './prepare.mjs'

function fromDebian(seconds, programs, packages) {
  const isThere = () => programs.every(hasProgram)
  const canInstall = () => process.geteuid() === 0 && hasProgram('apt-get')
  return {
    seconds,
    obstacles: () => (isThere() || canInstall() ? [] : [`install the Debian packages ${packages.join(', ')}`]),
    install: () => installPackages(isThere() || !canInstall() ? [] : packages),
  }
}

function fromCondaForge(seconds, program, specification) {
  const prefix = `${programCache}/${program}`
  const isThere = () => hasProgram(program) || existsSync(`${prefix}/bin/${program}`)
  const args = ['create', '--yes', '--prefix', prefix, '--channel', 'conda-forge', specification]
  return {
    seconds,
    obstacles: () => (isThere() || hasProgram('micromamba') ? [] : [`put ${program} or micromamba into PATH`]),
    install: async () => isThere() || step(`Installing ${specification} from conda-forge`, 'micromamba', args),
    bin: `${prefix}/bin`,
  }
}

/** A program that its makers publish on npm. One in PATH is not used: it may be too old. */
function fromNpm(seconds, program, version) {
  const prefix = `${programCache}/${program}-${version}`
  const bin = `${prefix}/node_modules/.bin`
  const args = ['install', '--no-audit', '--no-fund', '--prefix', prefix, `${program}@${version}`]
  const install = async () => existsSync(`${bin}/${program}`) || step(`Installing ${program} from npm`, 'npm', args)
  return { seconds, install, bin }
}

const needsDebian = () => (hasProgram('apt-get') ? [] : ['this host has no apt-get'])
const lab = { seconds: 20, obstacles: labObstacles, install: ensureLabPrograms }
const prepare = 'node tools/lab/dist/prepare.js'

const rootFileSystems = Object.entries({ plain: 70, shop: 110, containers: 130 }).flatMap(([kind, seconds]) => [
  [`rootfs-${kind}`, { ...lab, seconds, command: `${prepare} ${kind}` }],
  [`rootfs-trixie-${kind}`, { ...lab, seconds, command: `CLUSTER_LAB_SUITE=trixie ${prepare} ${kind}` }],
])

/** @type {Record<string, Need>} */
export const needs = {
  // Tests on loopback call these. Only the check of the manual pages skips itself without its program, groff.
  tools: {
    ...fromDebian(10, ['curl', 'git', 'openssl', 'groff'], ['curl', 'git', 'openssl', 'groff-base']),
    obstacles: fromDebian(0, ['curl', 'git', 'openssl'], ['curl', 'git', 'openssl']).obstacles,
  },
  lab,
  ...Object.fromEntries(rootFileSystems),
  package: { seconds: 30, obstacles: needsDebian, command: `${prepare} package` },
  'next-package': { seconds: 30, obstacles: needsDebian, command: `${prepare} next-package` },
  'package-node': {
    seconds: 30,
    obstacles: needsDebian,
    command: `mkdir -p node_modules/.cache && dpkg-deb --extract "$(${prepare} package)" node_modules/.cache/package`,
    bin: `${programCache}/package/usr/lib/cluster/node/bin`,
  },
  shapes: fromDebian(
    10,
    ['nft', 'tcpdump', 'curl', 'wg-quick', 'wireguard-go'],
    ['nftables', 'tcpdump', 'curl', 'wireguard-tools', 'wireguard-go'],
  ),
  etcd: fromDebian(15, ['etcd', 'etcdctl'], ['etcd-server', 'etcd-client']),
  etcd35: {
    seconds: 15,
    obstacles: needsDebian,
    install: () => step('Unpacking etcd 3.5', process.execPath, ['tools/bootstrap/etcd35.mjs', 'true']),
    bin: `${programCache}/etcd-trixie/usr/bin`,
  },
  'etcd-e2e': { seconds: 75, obstacles: needsDebian, install: ensureEtcdE2e, bin: `${etcdE2eFolder}/bin` },
  restic: fromDebian(5, ['restic', 'setcap'], ['restic', 'libcap2-bin']),
  chromium: fromDebian(50, ['chromium'], ['chromium']),
  patroni: fromDebian(40, ['patroni', 'pg_ctlcluster'], ['patroni', 'python3-etcd', 'postgresql']),
  kubernetes: fromCondaForge(40, 'kube-apiserver', 'kubernetes-server=1.34'),
  postgresql17: fromCondaForge(20, 'pg_upgrade', 'postgresql=17'),
  seaweedfs: fromCondaForge(15, 'weed', 'seaweedfs=4'),
  'docker-compose': fromCondaForge(10, 'docker-compose', 'docker-compose=5'),
  traefik: fromCondaForge(15, 'traefik', 'traefik'),
  nomad: fromCondaForge(15, 'nomad', 'nomad'),
  ext4: fromDebian(5, ['mkfs.ext4'], ['e2fsprogs']),
  qemu: fromDebian(30, ['qemu-system-x86_64', 'mkfs.ext4'], ['qemu-system-x86', 'e2fsprogs']),
  actionlint: fromCondaForge(15, 'actionlint', 'actionlint'),
  bun: fromNpm(10, 'bun', '1.5.0'),
  deno: fromNpm(10, 'deno', '2.9.6'),
  // The suite installs Verdaccio and its packages from npm by itself.
  registry: { seconds: 0 },
}

/** Why this host cannot provide the named needs, one line each. */
export const obstaclesTo = (names) => [...new Set(names.flatMap((name) => needs[name].obstacles?.() ?? []))]

/** The obstacles of each need that has been tried, so that a failed installation is not repeated for each suite. */
const tried = new Map()

/** Installs the named needs. It gives the obstacles, among them failed installations: none if all are there. */
export async function provide(names) {
  for (const name of names) if (!tried.has(name)) tried.set(name, await install(name))
  return [...new Set(names.flatMap((name) => tried.get(name)))]
}

async function install(name) {
  const obstacles = obstaclesTo([name])
  try {
    if (obstacles.length === 0) await needs[name].install?.()
    return obstacles
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    process.stderr.write(`${error.message}\n`)
    return [`the installation of ${name} has failed`]
  }
}

/** Installs one need, or refuses with its obstacles. */
export async function requireNeed(name) {
  const obstacles = await provide([name])
  if (obstacles.length > 0) throw new Refusal(`Programs are missing: ${obstacles.join('; ')}`)
}

/** The PATH for a suite with these needs. */
export const pathWith = (names) => [...names.flatMap((name) => needs[name].bin ?? []), process.env.PATH].join(':')
