/** What `npm run package` makes beside the package: the apt repository, and the tarball of fleetctl. */
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { hostCgroups } from '../src/cgroups.ts'
import { runOrThrow } from '../src/command.ts'
import { startHostProgram } from '../src/host-program.ts'
import { hostAddress } from '../src/names.ts'
import { repositoryFolder } from '../src/repository.ts'
import { readUnitState } from '../src/unit-on-machine.ts'
import { until } from '../src/until.ts'
import { type GuideLab, openGuideLab } from './guide.ts'

const home = mkdtempSync(join(tmpdir(), 'cluster-apt-'))
let guideLab: GuideLab

const webServer = `require('node:http').createServer((request, response) =>
  require('node:fs').readFile('.' + request.url, (error, content) => response.writeHead(error ? 404 : 200).end(content)),
).listen(8080)`

/** `npm run package`, by a user whose configuration is in that folder. */
const publish = (user: string, ...args: readonly string[]): Promise<unknown> =>
  runOrThrow(
    process.execPath,
    [`${repositoryFolder}/tools/package/dist/package.js`, '--quick', '--output', guideLab.downloads, ...args],
    { env: { ...process.env, XDG_CONFIG_HOME: join(home, user), CLUSTER_APT_KEY: '' } },
  )

const served = (path: string): string => join(guideLab.downloads, 'apt', path)
const installedVersion = (): Promise<string> => guideLab.sh('m1', 'dpkg-query -W cluster | cut -f2')

beforeAll(async () => {
  guideLab = await openGuideLab(1, [])
  const { lab, downloads, sh } = guideLab
  await publish('admin', '--version', '0.1.0', '--url', `http://${hostAddress}:8080`)
  copyFileSync(served('cluster.sources'), join(downloads, 'cluster.sources'))
  const logFile = join(home, 'web.log')
  const command = [process.execPath, '-e', webServer]
  startHostProgram(hostCgroups(), lab.names, { part: 'web', command, folder: served(''), logFile })
  await until(() => sh('m1', `: < /dev/tcp/${hostAddress}/8080`), { what: 'the web server', is: () => true })
  // The lab cannot reach Debian's own repository.
  await sh('m1', 'rm /etc/apt/sources.list')
})

afterAll(async () => {
  await guideLab?.[Symbol.asyncDispose]()
  rmSync(home, { recursive: true, force: true })
})

it('the tarball of fleetctl runs on a machine without Node and without the package', async () => {
  const { type, sh } = guideLab
  expect(await type('m1', 'laptop:install')).toMatch(/^fleetctl version /)
  await sh('m1', "cp -r fleetctl-*/ /opt/laptop; printf '[Service]\\nExecStart=/bin/true\\n' > /tmp/a.service")
  await sh('m1', 'cd /tmp; runuser -u nobody -- /opt/laptop/fleetctl lint a.service')
})

it('apt installs from the repository, refuses it when it is tampered with, and upgrades from it', async () => {
  const { lab, type, sh } = guideLab
  await type('m1', 'apt:install')
  await sh('m1', 'fleetctl cluster init; systemctl enable --now fleetd')
  await type('m1', 'one:start')
  const { invocationId } = await readUnitState(lab, 'm1', 'hello.service')
  await publish('admin', '--version', '0.2.0')

  const architecture = (await sh('m1', 'dpkg --print-architecture')).trim()
  const replace = (from: string, to: string) => (content: Buffer) => Buffer.from(content.toString().replace(from, to))
  const tamperings = [
    ['dists/stable/InRelease', replace('Label: cluster', 'Label: clustor'), /is not signed|signature/i],
    [`dists/stable/main/binary-${architecture}/Packages`, replace('0.2.0', '0.3.0'), /Hash Sum mismatch/],
    [
      `pool/cluster_0.2.0_${architecture}.deb`,
      (deb: Buffer) => Buffer.from(deb).fill(0, 5000, 5100),
      /Hash Sum mismatch/,
    ],
  ] as const
  for (const [path, tamper, refusal] of tamperings) {
    const original = readFileSync(served(path))
    writeFileSync(served(path), tamper(original))
    await sh('m1', 'rm -rf /var/lib/apt/lists/* /var/cache/apt/archives/partial/*')
    await expect(type('m1', 'apt:upgrade'), path).rejects.toThrow(refusal)
    writeFileSync(served(path), original)
  }
  expect(await installedVersion()).toBe('0.1.0\n')

  await type('m1', 'apt:upgrade')
  expect(await installedVersion()).toBe('0.2.0\n')
  expect(await readUnitState(lab, 'm1', 'hello.service')).toMatchObject({ invocationId, activeState: 'active' })

  // A valid repository that is signed by another key.
  rmSync(served('cluster.gpg'))
  await publish('attacker', '--version', '0.3.0')
  await expect(sh('m1', 'apt-get update --error-on=any')).rejects.toThrow(/NO_PUBKEY|Missing key/)
  await sh('m1', 'apt-get upgrade -y')
  expect(await installedVersion()).toBe('0.2.0\n')
})
