/**
 * `node tools/bootstrap/etcd35.mjs COMMAND…`: runs a command with etcd 3.5 first in PATH, so that the tests and the lab use
 * it in place of the host's etcd. It comes from Debian 13 through the host's Debian mirror, and is unpacked, not installed.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter } from 'node:path'
import { hasProgram, programCache, Refusal, runMain, step } from './prepare.mjs'

const suite = 'trixie'
const unpacked = `${programCache}/etcd-${suite}`

await runMain(async () => {
  const [program, ...args] = process.argv.slice(2)
  if (program === undefined) throw new Refusal('usage: node tools/bootstrap/etcd35.mjs COMMAND…', 2)
  if (!existsSync(unpacked)) await download()
  const bin = `${unpacked}/usr/bin`
  const env = { ...process.env, PATH: `${bin}${delimiter}${process.env.PATH}`, CLUSTER_ETCD: `${bin}/etcd` }
  const { status, error } = spawnSync(program, args, { env, stdio: 'inherit' })
  if (error !== undefined) throw new Refusal(`${program} could not be started (${error.message})`)
  return status ?? 1
})

async function download() {
  if (!hasProgram('apt-get')) throw new Refusal('etcd 3.5 comes from Debian, and this host has no apt-get')
  const mirror = process.env.CLUSTER_LAB_MIRROR || hostMirror()
  mkdirSync(programCache, { recursive: true })
  const work = mkdtempSync(`${unpacked}-`)
  try {
    mkdirSync(`${work}/lists/partial`, { recursive: true })
    const keyring = '/usr/share/keyrings/debian-archive-keyring.gpg'
    writeFileSync(`${work}/sources.list`, `deb [signed-by=${keyring}] ${mirror} ${suite} main\n`)
    // apt gets its own lists and cache, so that the host's stay as they are.
    const options = Object.entries({
      'Dir::Etc::SourceList': `${work}/sources.list`,
      'Dir::Etc::SourceParts': '/dev/null',
      'Dir::State::Lists': `${work}/lists`,
      'Dir::Cache': work,
      'Acquire::Languages': 'none',
    }).map(([name, value]) => `--option=${name}=${value}`)
    const apt = (title, ...words) => step(title, 'env', [`--chdir=${work}`, 'apt-get', '-q', ...options, ...words])
    await apt(`Reading the package list of Debian ${suite}`, 'update', '--error-on=any')
    await apt('Downloading etcd 3.5', 'download', `etcd-server/${suite}`, `etcd-client/${suite}`)
    for (const deb of readdirSync(work).filter((name) => name.endsWith('.deb'))) {
      await step(`Unpacking ${deb}`, 'dpkg-deb', ['--extract', `${work}/${deb}`, `${work}/root`])
    }
    // Another suite may have got there first.
    if (!existsSync(unpacked)) renameSync(`${work}/root`, unpacked)
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

/** The source of the host's own release, which serves all releases. Its updates and security suites have a dash. */
function hostMirror() {
  const format = '$(SITE) $(RELEASE) $(ORIGIN)'
  const { stdout } = spawnSync('apt-get', ['indextargets', '--format', format], { encoding: 'utf8' })
  return /^(http\S+) [a-z]+ Debian$/m.exec(stdout)?.[1] ?? 'http://deb.debian.org/debian'
}
