// biome-ignore-all lint/suspicious/noTemplateCurlyInString: variables of unit files
/** Secrets on packaged machines: they reach their units, and are nowhere else. */
import { spawnSync } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { gunzipSync } from 'node:zlib'
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { ageCipher } from '@cluster/trust'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { type GuideLab, openPackagedCluster } from './guide.ts'

const image = 'docker.io/library/busybox'
const prefix = '/_coreos.com/fleet'
const guide = readMarkedBlocks('secrets.md')

const newCanary = (): string => `canary${randomBytes(15).toString('hex')}`
const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex')
/** The value, and its base64 at each of the three offsets that it can have in a longer text. */
const tracesOf = (value: string): readonly string[] => [
  value,
  ...[0, 1, 2].map((skip) => btoa(value.slice(skip, skip + 30))),
]
const identitiesIn = (text: string): readonly string[] => text.match(/AGE-SECRET-KEY-1\w+/g) ?? []

function helpersOf(cluster: () => GuideLab) {
  const sh = (machine: string, script: string) => cluster().sh(machine, script)
  const all = async (machine: string, script: string): Promise<string> =>
    (await cluster().lab.exec(machine, ['bash', '-c', `cd; exec 2>&1; ${script}`], { timeoutMs: 300_000 })).stdout
  return {
    sh,
    /** Both streams, whatever the exit code. */
    all,
    idOf: (machine: string): string => cluster().lab.machines.find(({ name }) => name === machine)?.machineId ?? '',
    setSecret: (args: string, input: string) =>
      cluster().lab.run('m1', ['fleetctl', 'secret', 'set', '--yes', ...args.split(' ')], {
        input,
        timeoutMs: 300_000,
      }),
    async apply(directory: string, files: Readonly<Record<string, string>>): Promise<void> {
      const written = Object.entries(files).map(([name, text]) => `cat > ${directory}/${name} <<'END'\n${text}\nEND\n`)
      const apply = `timeout 150 fleetctl apply --yes ${directory}/ || { fleetctl status; exit 1; }`
      await sh('m1', `mkdir -p ${directory}\n${written.join('')}{ ${apply}; } >&2`)
    },
    awaitOutput: (machine: string, script: string, wanted: RegExp) =>
      until(() => all(machine, script), { what: `${wanted}`, timeoutMs: 90_000, is: (text) => wanted.test(text) }),
  }
}

describe.each(['docker', 'podman'] as const)('with %s', (engine) => {
  let cluster: GuideLab
  let key = ''
  const { sh, all, idOf, setSecret, apply, awaitOutput } = helpersOf(() => cluster)
  const [first, second, token, exposed, printed] = [newCanary(), newCanary(), newCanary(), newCanary(), newCanary()]
  beforeAll(async () => {
    cluster = await openPackagedCluster({ members: 1, agents: 1, engine })
    key = await sh('m1', 'fleetctl secret init')
  }, 900_000)
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  const fleet = (secrets: string): string =>
    `[X-Fleet]\nSecret=${secrets}\nMinReadySec=1\nReadyTimeoutSec=60\nMachineID=${idOf('m2')}`
  const needsDocker = '[Unit]\nRequires=docker.service\nAfter=docker.service\n'
  const serve = 'sh -c "trap exit TERM; sleep 9999 & wait"'
  const container = (lines: { readonly docker: string; readonly podman: string }, name: string, secret: string) =>
    engine === 'podman'
      ? {
          [`${name}.container`]: `[Container]\nImage=${image}\nContainerName=${name}\nUser=1000\nExec=${serve}\n${lines.podman}\n${fleet(secret)}`,
        }
      : {
          [`${name}.service`]: `${needsDocker}[Service]\nExecStartPre=-/usr/bin/docker rm -f ${name}\nExecStart=/usr/bin/docker run --rm --name ${name} --user 1000 ${lines.docker} ${image} ${serve}\nExecStop=/usr/bin/docker stop ${name}\n${fleet(secret)}`,
        }
  /** The hashes of what the service and the container see. */
  const seen = `journalctl -o cat -u web | grep -E '^[0-9a-f]{64}' | tail -2; ${engine} exec db sha256sum /run/secrets/db-password`
  const hashesOf = (password: string) => new RegExp(`^${sha256(password)}.*\\n${sha256(token)}.*\\n${sha256(password)}`)

  /** The files that a machine has written, those of its container engine included, with a trace of these values. */
  function filesWith(machine: string, values: readonly string[]): string {
    const folders = ['disk', 'containers'].map((name) => `${cluster.lab.names.runtimeFolder}/${machine}/${name}`)
    const input = values.flatMap(tracesOf).join('\n')
    return spawnSync('grep', ['-rlaF', '-D', 'skip', '-f', '-', ...folders], { input, encoding: 'utf8' }).stdout
  }

  it('a dynamic user, an environment file and a container get a value, and then the next one', async () => {
    await setSecret('shop/db-password', first)
    await setSecret('shop/web.env', `TOKEN=${token}\n`)
    const script =
      'echo "$$(sha256sum < $$CREDENTIALS_DIRECTORY/db-password)"; echo "$$(printenv TOKEN | head -c -1 | sha256sum)"; exec sleep 9999'
    await apply('shop', {
      'web.service': `[Service]\nDynamicUser=yes\nRestart=always\nEnvironmentFile=\${FLEET_SECRETS}/web.env\nExecStart=/bin/sh -c '${script}'\n${fleet('db-password web.env')}\nHealthCheck=exec test -s "$CREDENTIALS_DIRECTORY/db-password"`,
      ...container(
        { docker: '-v ${FLEET_SECRETS}:/run/secrets:ro', podman: 'Secret=db-password' },
        'db',
        'db-password',
      ),
    })
    await awaitOutput('m2', seen, hashesOf(first))
    await setSecret('shop/db-password', second)
    await awaitOutput('m2', seen, hashesOf(second))
    expect(await all('m2', `${engine} exec -u 0 db sh -c 'echo > /run/secrets/db-password'`)).toContain('Read-only')
    expect(await sh('m2', 'stat -f -c %T /run/fleet/secrets; stat -c %a /run/fleet/secrets')).toBe('ramfs\n700\n')
    await awaitOutput('m2', `ls /run/fleet/secrets | wc -l`, /^2\n/)
    expect(await sh('m1', 'ls /run/fleet/secrets')).toBe('')
  })

  it('the canaries are on no disk, and not in the store, a backup, logs, events or systemctl show', async () => {
    const canaries = [first, second, token]
    const backup = await sh('m1', 'fleetctl backup cluster.backup >&2; cat cluster.backup')
    const opened = gunzipSync((await ageCipher.decrypt(backup, identitiesIn(key))) ?? '').toString('latin1')
    const texts = [
      opened,
      await all('m1', `for top in ${prefix}{,-data}; do kvctl ls --recursive $top; done | xargs -n1 kvctl get`),
      await all('m1', 'fleetctl events; fleetctl history shop/; fleetctl cat web; fleetctl secret list --output json'),
    ]
    expect(texts).toEqual(
      ['secret-index', 'AGE ENCRYPTED', 'db-password@2'].map((text) => expect.stringContaining(text)),
    )
    for (const machine of ['m1', 'm2']) {
      const inspect = `${engine} ps -aq | xargs -r ${engine} inspect`
      texts.push(await all(machine, `journalctl -o export; systemctl show '*.service'; ps axww; ${inspect}`))
      expect(filesWith(machine, ['# public key: age1'])).toContain('machine.agekey')
      expect(filesWith(machine, canaries)).toBe('')
      const grep = ['sh', '-c', 'grep -rlaF -D skip -f - /run /tmp /dev/shm 2>/dev/null']
      const { stdout } = await cluster.lab.exec(machine, grep, { input: canaries.flatMap(tracesOf).join('\n') })
      expect(stdout.replace(/^\/run\/(?:fleet\/secrets|credentials)\/.*\n/gm, '')).toBe('')
    }
    expect(canaries.flatMap(tracesOf).filter((trace) => texts.some((text) => text.includes(trace)))).toEqual([])
  })

  it("the same search finds a value that was put into a container's environment, of which lint warns", async () => {
    await setSecret('bad/env', `KEY=${exposed}\n`)
    const lines = { docker: '--env-file ${FLEET_SECRETS}/env', podman: 'EnvironmentFile=${FLEET_SECRETS}/env' }
    await apply('bad', container(lines, 'exposed', 'env'))
    expect(await all('m1', 'fleetctl lint bad/')).toContain("write a container's environment to the disk")
    expect(filesWith('m2', [exposed])).not.toBe('')
    await sh('m1', 'fleetctl destroy --yes bad/')
  })

  it('Restart= works while fleetd is away, and the secrets come back after a reboot', async () => {
    await sh('m2', 'systemctl stop fleetd.socket fleetd; systemctl kill -s KILL web')
    await awaitOutput(
      'm2',
      'systemctl show -p NRestarts web; systemctl show -p SubState web',
      /NRestarts=1\nSubState=running/,
    )
    await cluster.lab.reboot('m2')
    await awaitOutput('m2', seen, hashesOf(second))
  })

  it.runIf(engine === 'podman')('what a unit prints of a secret is masked in all that the cluster shows', async () => {
    await setSecret('loud/key', printed)
    const text = `[Service]\nExecStart=/bin/sh -c 'echo "bad key $$(cat %d/key)"; sleep 1; exit 3'\n${fleet('key')}`
    const failure = await apply('loud', { 'loud.service': text }).catch(String)
    const shown = await all(
      'm1',
      'fleetctl journal loud; fleetctl why loud; fleetctl events loud; fleetctl status loud/',
    )
    expect(shown).toContain('bad key [secret]')
    expect(`${failure}${shown}`).not.toContain(printed)
    expect(filesWith('m1', [printed])).toBe('')
    await sh('m1', 'fleetctl destroy --yes loud/')
  })

  it.runIf(engine === 'podman')('fleetd refuses to write a secret to a disk, until the remedy is typed', async () => {
    await sh('m1', 'fleetctl destroy --yes shop/')
    await awaitOutput('m2', 'ls -A /run/fleet/secrets | wc -l', /^0\n/)
    await sh('m2', 'mkdir -m 700 /var/disk; mount --bind /var/disk /run/fleet/secrets')
    await setSecret('shop/db-password', first)
    await sh(
      'm1',
      `rm shop/*; cat > shop/web.service <<'END'\n${guide.get('unit:shop/web.service')?.replace(/^ExecStart=.*/m, 'ExecStart=/bin/sleep 9999')}\nMachineID=${idOf('m2')}\nEND`,
    )
    await setSecret('shop/web.env', `TOKEN=${token}\n`)
    await all('m1', 'fleetctl apply --yes shop/')
    const why = await awaitOutput('m1', 'fleetctl why web', /is not on ramfs or tmpfs/)
    expect(await sh('m2', 'ls -A /var/disk')).toBe('')
    await sh('m2', /on that machine: (.*)/.exec(why)?.[1] ?? 'false')
    await awaitOutput('m2', 'systemctl is-active web', /^active/)
  })

  it('an upgrade keeps the secrets, and a removal of the package leaves none', async () => {
    const before = await sh('m2', 'ls /run/fleet/secrets')
    expect(before).not.toBe('')
    expect(await sh('m2', 'dpkg -i download/*.deb >&2; ls /run/fleet/secrets')).toBe(before)
    expect(await all('m2', 'dpkg -r cluster &>/dev/null; grep /run/fleet /proc/mounts; ls /run/fleet')).toMatch(
      /^ls: .*No such file.*\n$/,
    )
  })
})

it("a stolen agent's certificate and key open only the secrets of its own units", async () => {
  await using cluster = await openPackagedCluster({ members: 1, agents: 2, rootfs: 'shop' })
  const { sh, all, idOf, setSecret, apply, awaitOutput } = helpersOf(() => cluster)
  const [victim, thief] = [idOf('m2'), idOf('m3')]
  const [own, foreign, bound] = [newCanary(), newCanary(), newCanary()]
  await sh('m1', `fleetctl secret init; fleetctl machine label --yes ${victim} role=db`)
  await sh('m3', `printf '\\nmetadata = "role=db"\\n' >> /etc/fleet/fleet.conf; systemctl restart fleetd`)
  await awaitOutput('m1', 'fleetctl list-machines | grep -c role=db', /^2/)
  await setSecret('shop/own', own)
  await setSecret('shop/foreign', foreign)
  await setSecret('--only role=db shop/bound', bound)
  const unit = (lines: string) => `[Service]\nExecStart=/bin/sleep 9999\n[X-Fleet]\nMinReadySec=1\n${lines}`
  await apply('shop', {
    'own.service': unit(`Secret=own\nMachineID=${thief}`),
    'foreign.service': unit(`Secret=foreign\nMachineID=${victim}`),
    'db.service': unit('Secret=bound'),
    'everywhere.service': unit('Secret=bound\nGlobal=true'),
  })

  const curl = 'curl -sS -k --cert /var/lib/fleet/trust/machine.crt --key /var/lib/fleet/trust/machine.key'
  const url = (await sh('m3', `grep -oP '^etcd_servers.*?\\Khttps://[^",]+' /etc/fleet/fleet.conf`)).trim()
  const put = async (path: string, value: string): Promise<boolean> => {
    const line = `${curl} -f -X PUT -d ttl=300 --data-urlencode value@- ${url}/v2/keys${prefix}${path}`
    return (await cluster.lab.exec('m3', ['sh', '-c', line], { input: value })).code === 0
  }
  const get = (path: string) => sh('m1', `kvctl get ${prefix}${path}`)
  const machineKey = await sh('m3', 'systemctl stop fleetd.socket fleetd; cat /var/lib/fleet/machine.agekey')
  const recipient = /age1\w+/.exec(machineKey)?.[0] ?? ''
  const asVictim = { ...JSON.parse(await get(`/machines/${victim}/object`)), Metadata: { role: 'db' } }
  const asThief = JSON.stringify({ ...asVictim, ID: thief, Recipient: recipient })

  /** The values in all keys that the certificate can read and the machine key opens. */
  async function loot(): Promise<readonly string[]> {
    const keys = await sh('m1', `kvctl ls --recursive ${prefix}-data | grep -E 'secret|grant|keeper'`)
    const urls = [prefix, `${prefix}-data`, ...keys.trim().split('\n')].map(
      (path) => `'${url}/v2/keys${path}?recursive=true'`,
    )
    const read = (await sh('m3', `${curl} ${urls.join(' ')}`)).replace(/\\+n/g, '\n')
    const files = new Set(read.match(/-----BEGIN AGE[^-]*-----[^-]*-----END AGE[^-]*-----/g))
    const opened = await Promise.all([...files].map((file) => ageCipher.decrypt(file, identitiesIn(machineKey))))
    expect(files.size, 'the files that it can read').toBe(1)
    return opened.flatMap((value) => (value === undefined ? [] : Buffer.from(value).toString()))
  }
  const awaitGrantFor = (to: string) =>
    awaitOutput('m1', `kvctl get $(kvctl ls ${prefix}-data/grants/${thief})`, new RegExp(`"recipient":"${to}"`))

  for (const name of ['foreign', 'db', 'everywhere']) {
    const state = (await get(`/states/${name}.service/${victim}`)).replaceAll(victim, thief)
    expect(await put(`/states/${name}.service/${thief}`, state), `the state of ${name}`).toBe(true)
  }
  expect(await put('/job/everywhere.service/job-state', thief)).toBe(true)
  const forbidden = {
    '/job/db.service/job-state': thief,
    '/job/db.service/target': thief,
    '/job/own.service/app': 'other',
    [`/machines/${thief}/metadata/role`]: 'db',
    [`/machines/${victim}/object`]: JSON.stringify({ ...asVictim, Recipient: recipient }),
    [`-data/keepers/${thief}`]: recipient,
  }
  for (const [path, value] of Object.entries(forbidden)) expect(await put(path, value), path).toBe(false)

  expect(await put(`/machines/${thief}/object`, JSON.stringify({ ...asVictim, ID: thief }))).toBe(true)
  await awaitGrantFor(asVictim.Recipient)
  expect(await loot()).toEqual([])

  expect(await put(`/machines/${thief}/object`, asThief)).toBe(true)
  await cluster.lab.kill('m2')
  await awaitGrantFor(recipient)
  const why = await awaitOutput('m1', 'fleetctl why db', /fleetctl machine label/)
  expect(why).toContain('set through the API')
  expect(await loot()).toEqual([own])
  expect(await all('m3', 'cat /run/fleet/secrets/*/*')).toBe(own)
}, 900_000)
