/** Two members and an agent whose store is a real etcd with mutual TLS, and etcd's bad days. The tests are one story. */
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { issueClientCertificate } from '@cluster/pki'
import { etcdSkipReason } from '@cluster/testing/support/etcd'
import { type Etcd3Cluster, startEtcd3 } from '@cluster/testing/support/etcd3'
import { threeFreePorts } from '@cluster/testing/support/free-port'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { etcdSetupFlags, writeEtcdCertificates } from '../src/etcd-for-members.ts'
import { makeLocalFolder, takeDownLocal } from '../src/local-cluster.ts'
import { idOf, machineIn } from './token-machine.ts'

const folder = makeLocalFolder()
const certificates = join(folder, 'etcd')
const [first, second, agent] = [machineIn(folder, 1), machineIn(folder, 2), machineIn(folder, 3)]
type Machine = typeof first
const { authority, client, etcdFlags } = await writeEtcdCertificates(certificates, '127.0.0.1')
const flags = [...etcdFlags, '--heartbeat-interval=200', '--election-timeout=2000']
const stops = new Map<Machine, () => Promise<void>>()
const patiently = { timeout: 45_000, interval: 500 }
let etcd: Etcd3Cluster

async function restart(machine: Machine): Promise<void> {
  await stops.get(machine)?.()
  stops.set(machine, machine.start('--etcd-request-timeout', '3'))
}

async function succeed(machine: Machine, line: string, input?: string): Promise<string> {
  const { exit, stdout, stderr } = await machine.fleetctl(line.split(' '), input)
  expect(
    exit,
    `${line}: ${stdout}${stderr}${existsSync(join(machine.home, 'fleetd.log')) ? machine.log().slice(-3000) : ''}`,
  ).toBe(0)
  return stdout
}

const tokenOf = async (member: Machine, flag = '') =>
  (await succeed(member, `token create ${flag}`.trim())).split("'")[1]

async function etcdctl(line: string, urls = etcd.urls): Promise<string> {
  const tls = [
    `--cacert=${certificates}/ca.crt`,
    `--cert=${certificates}/client.crt`,
    `--key=${certificates}/client.key`,
  ]
  return (await promisify(execFile)('etcdctl', [`--endpoints=${urls.join()}`, ...tls, ...line.split(' ')])).stdout
}

/** Restarts the members one after the other, with more flags. */
async function restartEtcd(...more: readonly string[]): Promise<void> {
  for (const member of etcd.members) {
    await member.kill()
    await member.start('kept', [...flags, ...more])
  }
}

const revision = async (): Promise<number> => JSON.parse(await etcdctl('get any -w json')).header.revision

const statusOf = async (machine: Machine): Promise<string> => {
  const { stdout, stderr } = await machine.fleetctl(['status'])
  return stdout + stderr
}
const untilWell = (machine = first) => expect.poll(() => statusOf(machine), patiently).toMatch(/3 machines.*is well/s)

/** Each start of a unit adds the ID of its process to this file. */
const startsFile = join(folder, 'starts')

/** Starts a unit on the machine with this number. */
async function startUnit(name: string, number: number, through = first): Promise<void> {
  const command = `/bin/sh -c 'echo $$$$ >> ${startsFile}; echo hello ${name}; exec sleep 100000'`
  writeFileSync(
    join(folder, `${name}.service`),
    `[Service]\nExecStart=${command}\n[X-Fleet]\nMachineID=${idOf(number)}\n`,
  )
  await succeed(through, `start ${folder}/${name}.service`)
}

/** For each start so far, whether its process still runs. */
const runs = (): readonly boolean[] =>
  readFileSync(startsFile, 'utf8')
    .trim()
    .split('\n')
    .map((pid) => existsSync(`/proc/${pid}`))

/** The number of starts so far, of which the last two are those of `web` and `db`. */
let started = 2
const expectUndisturbed = () => expect(runs().slice(started - 2, started)).toEqual([true, true])

describe.skipIf(etcdSkipReason())('members on etcd', { timeout: 240_000 }, () => {
  beforeAll(async () => {
    etcd = await startEtcd3({ count: 3, flags, tls: client })
  })
  beforeEach(({ onTestFailed }) =>
    onTestFailed(() =>
      [...stops.keys()].forEach((machine) => void console.error(machine.home, machine.log().slice(-2500))),
    ),
  )
  afterAll(async () => {
    await takeDownLocal(folder)
    await etcd[Symbol.asyncDispose]()
  })

  it('a cluster is founded, and only a member that joins gets the credentials', async () => {
    const init = `cluster init 127.0.0.1 --port ${await threeFreePorts()} ${first.machineId.join(' ')}`
    const refused = await first.fleetctl([...init.split(' '), ...etcdSetupFlags(etcd.urls, certificates).slice(0, 2)])
    expect([refused.stderr, existsSync(first.config)]).toEqual([expect.stringContaining('etcd cannot be used'), false])
    await succeed(first, `${init} ${etcdSetupFlags(etcd.urls, certificates).join(' ')}`)
    await restart(first)
    await first.lists(1)
    const asMember = `--store --port ${await threeFreePorts()} ${second.machineId.join(' ')}`
    await succeed(second, `cluster join ${asMember}`, await tokenOf(first, '--store'))
    await succeed(agent, `cluster join ${agent.machineId.join(' ')}`, await tokenOf(first))
    await Promise.all([second, agent].map(restart))
    await Promise.all([first, second, agent].map(({ lists }) => lists(3)))
    await untilWell()
    const hasCredentials = ({ home }: Machine) => readdirSync(join(home, 'trust')).includes('etcd')
    expect([first, second, agent].map(hasCredentials)).toEqual([true, true, false])
    expect(readFileSync(agent.config, 'utf8')).not.toContain(etcd.urls[0])
    const keys = (await etcdctl('get / --from-key --keys-only')).trim().split(/\s+/)
    expect(keys.filter((key) => !key.startsWith('/cluster/'))).toEqual([])
  })

  it('a second cluster is refused', async () => {
    const other = machineIn(folder, 4)
    const { stderr } = await other.fleetctl([
      'cluster',
      'init',
      ...other.machineId,
      ...etcdSetupFlags(etcd.urls, certificates),
    ])
    expect(stderr).toContain('this etcd has a cluster already')
  })

  it("units run, their logs come by a stream, and each machine shows etcd's members", async () => {
    await startUnit('web', 3)
    await startUnit('db', 2)
    await expect.poll(() => succeed(first, 'logs web'), patiently).toContain('hello web')
    for (const machine of [first, agent])
      expect(JSON.parse(await succeed(machine, 'store --output json'))).toMatchObject({
        isExternal: true,
        mayFail: 1,
        members: [{ votes: true }, { votes: true }, { votes: true }],
      })
    expect((await first.fleetctl(['store', 'remove', '--yes', 'm0'])).stderr).toContain('etcdctl member remove')
  })

  it('an idle cluster makes no revisions', async () => {
    const revisionsIn = async (ms: number) => -(await revision()) + (await delay(ms).then(revision))
    // Longer than the TTL of a machine.
    await expect.poll(() => revisionsIn(10_000), patiently).toBe(0)
  })

  it('the agent goes on through the other member', async () => {
    for (const [away, other] of [
      [first, second],
      [second, first],
    ] as const) {
      await stops.get(away)?.()
      stops.delete(away)
      await expect
        .poll(() => succeed(other, 'list-machines --full --no-legend'), patiently)
        .not.toContain(away.machineId[1])
      await agent.lists(2)
      await restart(away)
      await untilWell()
    }
  })

  it('while etcd has no quorum, and while it is unreachable, status says so and units keep running', async () => {
    await Promise.all(['web', 'db'].map((name) => succeed(first, `restart ${name}`)))
    started = runs().length
    await Promise.all(etcd.members.slice(1).map((member) => member.kill()))
    await expect.poll(() => statusOf(first), patiently).toMatch(/1 of 3 voting.*etcdctl endpoint health/s)
    await etcd.members[0].kill()
    await expect.poll(() => statusOf(first), patiently).toContain('reaches no member of the store')
    // Longer than the TTL of a machine.
    await delay(10_000)
    await Promise.all(etcd.members.map((member) => member.start('kept')))
    await untilWell()
    expectUndisturbed()
  })

  it('after a compaction under their watches, the members and the agent read again', async () => {
    for (const value of [1, 2, 3]) await etcdctl(`put other ${value}`)
    await etcdctl(`compact ${await revision()}`)
    await restartEtcd()
    await expect.poll(() => first.log() + second.log(), patiently).toContain('compacted')
    await startUnit('after', 3)
    await succeed(first, 'destroy after')
    await untilWell()
    expectUndisturbed()
  })

  it("when etcd is out of space, status names etcd's remedy, which works", async () => {
    await restartEtcd('--quota-backend-bytes=1')
    await etcdctl('put any 1').catch(() => undefined)
    await expect.poll(() => statusOf(first), patiently).toContain('etcdctl alarm disarm')
    await delay(10_000)
    await restartEtcd()
    await etcdctl('alarm disarm')
    await untilWell()
    expectUndisturbed()
  })

  it('an application that etcd refuses as too large changes nothing, and the error says why', async () => {
    await restartEtcd('--max-request-bytes=20000')
    await untilWell()
    mkdirSync(join(folder, 'shop'))
    writeFileSync(join(folder, 'shop/big.service'), '[Service]\nExecStart=/bin/sleep 1000\n[X-Fleet]\nFile=data\n')
    writeFileSync(join(folder, 'shop/data'), crypto.getRandomValues(new Uint8Array(60_000)))
    const { exit, stderr } = await first.fleetctl(['apply', '--yes', `${folder}/shop/`])
    expect([exit, stderr]).toEqual([1, expect.stringContaining('--max-request-bytes')])
    expect(await succeed(first, 'list-apps')).not.toContain('shop')
    await restartEtcd()
    await untilWell()
    expectUndisturbed()
  })

  it('when the certificate for etcd has expired, status names it, and a new one needs no restart', async () => {
    const install = async (certificate: typeof client): Promise<void> => {
      for (const { home } of [first, second]) {
        writeFileSync(join(home, 'trust/etcd/client.key'), certificate.key)
        writeFileSync(join(home, 'trust/etcd/client.crt'), certificate.cert)
      }
    }
    await install(await issueClientCertificate(authority, { subject: 'fleet', lifetimeMs: 2000 }))
    await delay(3000)
    await Promise.all(etcd.members.map((member) => member.kill()))
    await Promise.all(etcd.members.map((member) => member.start('kept')))
    await expect.poll(() => statusOf(first), patiently).toMatch(/etcd\/client.crt has expired/)
    await install(client)
    await untilWell()
    expectUndisturbed()
  })

  it('the store moves into the members, and back, while the units run', async () => {
    for (const target of [[], etcdSetupFlags(etcd.urls, certificates)]) {
      await succeed(first, ['cluster migrate --yes', ...first.machineId, ...target].join(' '))
      await restart(first)
      await expect.poll(() => statusOf(first), patiently).toContain('fleetctl cluster migrate --finish')
      const finish = `cluster migrate --finish ${first.machineId.join(' ')}`
      expect((await first.fleetctl(finish.split(' '))).stderr).toContain(idOf(2))
      await succeed(second, `cluster join --store ${second.machineId.join(' ')}`, await tokenOf(first, '--store'))
      await restart(second)
      await first.lists(3)
      await succeed(first, finish)
      await expect.poll(() => succeed(agent, 'list-units --no-legend'), patiently).toMatch(/running.*running/s)
      expect(JSON.parse((await first.fleetctl(['store', '--output', 'json'])).stdout).isExternal).toBe(
        target.length > 0 || undefined,
      )
      expect(existsSync(join(second.home, 'trust/etcd'))).toBe(target.length > 0)
      expectUndisturbed()
    }
    await untilWell()
  })

  it('a backup of the cluster restores into a store of its own', async () => {
    const [file, key, other] = [join(folder, 'cluster.backup'), join(folder, 'backup.key'), machineIn(folder, 5)]
    await succeed(first, `backup ${file}`)
    writeFileSync(key, await succeed(first, 'backup key'))
    await succeed(
      other,
      `cluster restore --yes --key-file ${key} --port ${await threeFreePorts()} ${other.machineId.join(' ')} ${file} 127.0.0.5`,
    )
    const stop = other.start('--machine-id', idOf(1))
    await expect
      .poll(async () => (await other.fleetctl(['list-unit-files'])).stdout, patiently)
      .toMatch(/db.service.*web.service/s)
    await stop()
  })

  it.each([[[]], [['--bump-revision=100000', '--mark-compacted']]])(
    'after the restore of an old snapshot with %j, status says so, and the units that it lacks keep running',
    async (options) => {
      const [snapshot, name] = [join(folder, 'snapshot.db'), `late${options.length}`]
      await etcdctl(`snapshot save ${snapshot}`, etcd.urls.slice(0, 1))
      const generation = () => readFileSync(join(first.home, 'trust/etcd/watermark'), 'utf8')
      const before = generation()
      await startUnit(name, 3)
      await expect.poll(generation, patiently).not.toBe(before)
      const runsBefore = runs()
      await etcd.restore(snapshot, options)
      for (const machine of [first, agent])
        await expect.poll(() => statusOf(machine), patiently).toContain('etcd has gone back to an earlier state')
      await expect.poll(agent.log, patiently).toMatch(new RegExp(`lost.*${name}.service`))
      await Promise.all([first, second, agent].map(({ lists }) => lists(3)))
      await succeed(first, `start --no-block ${folder}/${name}.service`)
      await expect.poll(() => succeed(first, 'list-units'), patiently).toMatch(new RegExp(`${name}.*running`))
      expect(runs()).toEqual(runsBefore)
      rmSync(snapshot)
    },
  )

  it.each([['the members'], ['etcd']])(
    'a classic cluster gets members, with its store in %s, while its units run',
    async (target) => {
      const number = target === 'etcd' ? 6 : 8
      const [one, other] = [machineIn(folder, number), machineIn(folder, number + 1)]
      await using classic = await startEtcd3({ count: 1 })
      for (const machine of [one, other]) {
        writeFileSync(machine.config, `etcd_servers = "${classic.urls[0]}"\n`)
        await restart(machine)
      }
      await one.lists(2)
      await startUnit(`classic${number}`, number + 1, one)
      const runsBefore = runs()
      expect((await one.fleetctl(['token', 'create'])).stderr).toContain('fleetctl cluster migrate')

      const flags = [
        `--port ${await threeFreePorts()}`,
        ...one.machineId,
        ...(target === 'etcd' ? [`--etcd ${classic.urls[0]}`] : []),
      ]
      await succeed(one, `cluster migrate --yes ${flags.join(' ')} 127.0.0.1`)
      await restart(one)
      await expect.poll(() => statusOf(one), patiently).toContain('fleetctl cluster migrate --finish')
      await succeed(other, `cluster join ${other.machineId.join(' ')}`, await tokenOf(one))
      await restart(other)
      await other.lists(2)
      await succeed(one, `cluster migrate --finish ${one.machineId.join(' ')}`)
      await expect.poll(() => statusOf(one), patiently).toMatch(/2 machines.*is well/s)
      expect(await succeed(one, `logs classic${number}`)).toContain('hello classic')
      expect(runs()).toEqual(runsBefore)
      for (const machine of [one, other]) await stops.get(machine)?.()
    },
  )

  it('a user of limited rights is enough for a cluster, and a move names the right that it lacks', async () => {
    await using guarded = await startEtcd3({ count: 1 })
    for (const line of [
      'user add root:top',
      'user grant-role root root',
      'user add fleet:word',
      'role add fleet',
      'role grant-permission --prefix fleet readwrite /cluster/',
      'role grant-permission --prefix fleet readwrite /_coreos.com/',
      'user grant-role fleet fleet',
      'auth enable',
    ])
      await promisify(execFile)('etcdctl', [`--endpoints=${guarded.urls[0]}`, ...line.split(' ')])
    // Several addresses, so that the calls that are cut off by the failure could fail over.
    const [classic, urls] = [
      machineIn(folder, 11),
      [guarded.urls[0], guarded.urls[0]?.replace('127.0.0.1', 'localhost')],
    ]
    writeFileSync(classic.config, `etcd_servers = "${urls.join()}"\netcd_username = "fleet"\netcd_password = "word"\n`)
    const migrate = `cluster migrate --yes --port ${await threeFreePorts()} ${classic.machineId.join(' ')} 127.0.0.1`
    expect((await classic.fleetctl(migrate.split(' '))).stderr).toMatch(/\S+ cannot be read in the old store/)

    const member = machineIn(folder, 10)
    const init = `cluster init 127.0.0.1 --port ${await threeFreePorts()} ${member.machineId.join(' ')} --etcd ${guarded.urls[0]} --etcd-user fleet`
    expect((await member.fleetctl(init.split(' '), 'wrong\n')).stderr).toContain('etcd cannot be used')
    await succeed(member, init, 'word\n')
    await restart(member)
    await member.lists(1)
    await startUnit('guarded', 10, member)
    await expect.poll(() => statusOf(member), patiently).toMatch(/1 machine.*1 store member.*is well/s)
    expect(readFileSync(member.config, 'utf8') + member.log()).not.toContain(':word')
    await stops.get(member)?.()
  })

  it('a revoked member leaves the cluster, although etcd would still serve it', async () => {
    const { exit, stderr } = await first.fleetctl(['machine', 'revoke', '--yes', idOf(2)])
    expect([exit, stderr]).toEqual([0, expect.stringContaining('It can also write to etcd')])
    await expect.poll(second.log, patiently).toContain('this member has been revoked')
    await Promise.all([first, agent].map(({ lists }) => lists(2)))
  })

  it('a machine that cannot use etcd does not become a member', async () => {
    // The first member keeps its connections, and sends this CA to the new one.
    writeFileSync(join(first.home, 'trust/etcd/ca.crt'), first.certificate())
    const late = machineIn(folder, 12)
    const line = `cluster join --store --port ${await threeFreePorts()} ${late.machineId.join(' ')}`
    const { stderr } = await late.fleetctl(line.split(' '), await tokenOf(first, '--store'))
    expect([stderr, existsSync(late.config)]).toEqual([expect.stringContaining('etcd cannot be used'), false])
  })
})
