/** Unpacks packages of Debian 13 through the host's Debian mirror, without installing them. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { hasProgram, programCache, Refusal, step } from './prepare.mjs'

export const suite = 'trixie'

/**
 * Creates a folder of the program cache from packages, unless it exists.
 *
 * @param {string} target
 * @param {object} what
 * @param {string} what.title
 * @param {string[]} what.packages
 * @param {RegExp} [what.dependencies] the dependencies to unpack too, by name
 * @param {(root: string) => Promise<string>} [what.prepare] gets the unpacked tree, and returns the folder to keep
 */
export async function unpackFromDebian13(target, { title, packages, dependencies, prepare = async (root) => root }) {
  if (existsSync(target)) return
  if (!hasProgram('apt-get')) throw new Refusal(`${title} comes from Debian, and this host has no apt-get`)
  const mirror = process.env.CLUSTER_LAB_MIRROR || hostMirror()
  mkdirSync(programCache, { recursive: true })
  const work = mkdtempSync(`${target}-`)
  try {
    mkdirSync(`${work}/lists/partial`, { recursive: true })
    const keyring = '/usr/share/keyrings/debian-archive-keyring.gpg'
    writeFileSync(`${work}/sources.list`, `deb [signed-by=${keyring}] ${mirror} ${suite} main\n`)
    writeFileSync(`${work}/status`, '')
    // apt gets its own lists and cache, so that the host's stay as they are.
    const options = Object.entries({
      'Dir::Etc::SourceList': `${work}/sources.list`,
      'Dir::Etc::SourceParts': '/dev/null',
      'Dir::State::Lists': `${work}/lists`,
      'Dir::State::Status': `${work}/status`,
      'Dir::Cache': work,
      'Acquire::Languages': 'none',
    }).map(([name, value]) => `--option=${name}=${value}`)
    const apt = (title, ...words) => step(title, 'env', [`--chdir=${work}`, 'apt-get', '-q', ...options, ...words])
    await apt(`Reading the package list of Debian ${suite}`, 'update', '--error-on=any')
    const needed = dependencies ? closureOf(packages, options).filter((name) => dependencies.test(name)) : []
    await apt(`Downloading ${title}`, 'download', ...new Set([...packages, ...needed]))
    const debs = readdirSync(work).filter((name) => name.endsWith('.deb'))
    const script = 'for deb; do dpkg-deb --extract "$deb" root; done'
    await step(`Unpacking ${title}`, 'env', [`--chdir=${work}`, 'sh', '-ec', script, 'sh', ...debs])
    const result = await prepare(`${work}/root`)
    // Another suite may have got there first.
    if (!existsSync(target)) renameSync(result, target)
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

/** The packages that an empty system would need for these. */
function closureOf(packages, options) {
  const words = [...options, 'install', '--simulate', '--no-install-recommends', ...packages]
  const plan = execFileSync('apt-get', words, { encoding: 'utf8' })
  return [...plan.matchAll(/^Inst (\S+)/gm)].map(([, name]) => name)
}

/** The source of the host's own release, which serves all releases. Its updates and security suites have a dash. */
function hostMirror() {
  const format = '$(SITE) $(RELEASE) $(ORIGIN)'
  const { stdout } = spawnSync('apt-get', ['indextargets', '--format', format], { encoding: 'utf8' })
  return /^(http\S+) [a-z]+ Debian$/m.exec(stdout)?.[1] ?? 'http://deb.debian.org/debian'
}
