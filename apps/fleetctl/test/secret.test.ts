/** `fleetctl secret`, as an operator types it, against the real leader and agents. The cipher is the fake one. */
import { createHash } from 'node:crypto'
import { createKeyspace, createRegistry, removeMachineRecords } from '@cluster/fleet'
import type { FleetSecrets } from '@cluster/fleet-api'
import type { Kv } from '@cluster/kv'
import { buildRevision, createSourceTree } from '@cluster/rollout'
import type { ModelKv } from '@cluster/testing'
import {
  createFakeAgeCipher,
  createTestCluster,
  createTestMachine,
  fakeAgeKey,
  type TestClusterOptions,
  type TestMachine,
  type TestMachineOptions,
} from '@cluster/testing/internal'
import { createApiRequest, readApiResponse } from '@cluster/testing/support/api-cluster'
import { describe, expect, it, onTestFinished } from 'vitest'
import { fleetctlIn, worldAround } from './world.ts'

const keyspace = createKeyspace()
const cipher = createFakeAgeCipher('test')
const config = { agentTtlSeconds: 15, engineIntervalMs: 3000 }
const failoverMs = 45_000

const unit = (program: string, ...fleet: string[]): string =>
  [
    '[Service]',
    `ExecStart=/bin/${program}`,
    '[X-Fleet]',
    'Port=auto',
    'DrainSec=0',
    'MinReadySec=1',
    'ReadyTimeoutSec=6',
    ...fleet,
    '',
  ].join('\n')
const web = (program = 'web'): string => unit(program, 'Replicas=2', 'Secret=pw')

async function open(machines: TestClusterOptions['machines'] = 2) {
  /** The health check fails for a unit whose text has one of these. */
  const broken = ['/bin/broken']
  const health = ({ text }: { text: string }) => (broken.some((part) => text.includes(part)) ? 'denied' : undefined)
  const cluster = await createTestCluster({ machines, config, health })
  onTestFinished(async () => await cluster[Symbol.asyncDispose]())
  const world = worldAround(cluster)
  const type = (line: string, stdin = '') => fleetctlIn(world, line.split(' '), { stdin, answer: 'y' })
  const must = async (line: string, stdin?: string): Promise<string> => {
    const { exit, stdout, stderr } = await type(line, stdin)
    expect(exit, stdout + stderr).toBe(0)
    return stdout
  }
  const storedValues = async () => (await cluster.store.range(`${keyspace.data}/secrets`)).entries
  return {
    cluster,
    world,
    broken,
    type,
    must,
    storedValues,
    /** Every value in the store, opened with the first line of a key. */
    async values(key: string) {
      await cluster.clock.advance(3000)
      const opened = (await storedValues()).map(async (entry) => {
        const plain = await cipher.decrypt(entry.value, key.split('\n', 1))
        return [entry.key.replace(/.*secrets\//, ''), plain && Buffer.from(plain).toString('latin1')]
      })
      return Object.fromEntries(await Promise.all(opened))
    },
    /** The program and the secrets of each unit that runs. */
    running: () =>
      cluster.machines
        .flatMap(({ systemd }) =>
          systemd.upNames().map((name) => {
            const found = systemd.startedTextOf(name)?.match(/(?<=^ExecStart=\/bin\/)\w+|(?<=^Secret=).*/gm)
            return [name.replace('.service', ''), ...(found ?? [])].join(' ')
          }),
        )
        .sort(),
    keepers: async () =>
      (await createRegistry(cluster.store, keyspace).secrets.readKey())?.keepers.map(({ machine }) => machine[0]),
  }
}

async function deployed(files: Readonly<Record<string, string>> = {}, machines?: TestClusterOptions['machines']) {
  const shop = await open(machines)
  for (const [path, text] of Object.entries({ 'web@.service': web(), ...files }))
    shop.world.files.set(`shop/${path}`, text)
  const key = await shop.must('secret init')
  await shop.must('secret set --yes shop/pw', 'one')
  await shop.must('apply --yes shop/')
  return { ...shop, key }
}

const remedyIn = (output: string): string => [...output.matchAll(/fleetctl (?!logs )(.*?)(?: < \w+)?$/gm)][0]?.[1] ?? ''

function revisionOf(files: Readonly<Record<string, string>>) {
  const built = buildRevision({ name: 'shop', files: createSourceTree(files), cluster: new Map() })
  if (!built.ok) throw new Error(JSON.stringify(built.error))
  return { ...built.value.revision, sources: [] }
}

/** Restarts the machines with a connection that calls `before` ahead of each write. */
async function interceptWrites(
  { cluster }: Awaited<ReturnType<typeof open>>,
  before: (key: string, machine: TestMachine) => unknown,
): Promise<void> {
  for (const machine of cluster.machines) {
    await machine.stopForRestart()
    const kv = cluster.store.connect()
    const writes: Pick<Kv, 'put' | 'delete'> = {
      put: async (key, ...rest) => Promise.resolve(before(key, machine)).then(() => kv.put(key, ...rest)),
      delete: async (key, ...rest) => Promise.resolve(before(key, machine)).then(() => kv.delete(key, ...rest)),
    }
    const get = (target: ModelKv, name: string | symbol) =>
      (Reflect.get(writes, name) ?? Reflect.get(target, name)).bind(target)
    machine.use({ connect: () => new Proxy(kv, { get }) })
    await machine.start()
  }
  await cluster.clock.advance(20_000)
}

describe('secret set', () => {
  it('leads from a refused apply to running units, by the remedies alone', async () => {
    const { world, type, must, running } = await open()
    world.files.set('shop/web@.service', web())
    expect((await type('diff shop/')).exit).toBe(2)
    const refused = await type('apply --yes --force shop/')
    expect(refused.stderr).toContain('shop/web@.service:9: error: web@.service needs the secret pw')
    const early = await type(remedyIn(refused.stderr), 'one')
    expect(early.exit).toBe(1)
    expect(await must(remedyIn(early.stderr))).toMatch(/^AGE-SECRET-KEY-1\w+\n$/)
    expect(await must(remedyIn(refused.stderr), 'one')).toBe('shop/pw: version 1 is stored; no unit uses it yet\n')
    expect(await must('apply --yes shop/')).toContain('secret pw: version 1')
    expect(running()).toEqual(['web@1 web pw@1', 'web@2 web pw@1'])
    expect(await must('diff shop/')).toContain('has this content already')
    expect(await must('secret list')).toMatch(/^shop\/pw\s+1\s.*web@1.service,web@2.service\s+\S+,\S+$/m)
    expect(await type('secret init')).toMatchObject({ exit: 1, stdout: '' })
  })

  it('rolls a new value through the units that name it, never all at once, and deletes the old one', async () => {
    const { world, key, must, running, values, cluster } = await deployed({ 'mail.service': unit('mail') })
    let fewest = 2
    world.meanwhile = () => {
      fewest = Math.min(fewest, running().filter((line) => line.startsWith('web')).length)
    }
    const output = await must('secret set --yes shop/pw', 'two')
    expect(output).toMatch(
      /= mail.service +unchanged\n.*restart, one at a time, a spare instance first\n +secret pw: version 1 -> 2/,
    )
    expect([running(), fewest]).toEqual([['mail mail', 'web@1 web pw@2', 'web@2 web pw@2'], 2])
    expect(await values(key)).toEqual({ 'shop/pw@2': 'two' })
    expect(await must('events shop/')).toMatch(/revision 2 by \S+: secret pw/)
    const before = await cluster.store.range(keyspace.data)
    expect(await must('secret set --yes shop/pw', 'two')).toBe('shop/pw: version 2 has this value already\n')
    expect((await cluster.store.range(keyspace.data)).entries).toEqual(before.entries)
  })

  it('is named in the plan of a rollback to before its change, also if nothing else differs', async () => {
    const { world, must } = await deployed({ 'web@.service': web() })
    world.files.set('shop/web@.service', web('second'))
    await must('apply --yes shop/')
    expect(await must('rollback --dry-run shop/')).not.toContain('Secrets are not')
    await must('secret set --yes shop/pw', 'two')
    const note = 'Secrets are not rolled back. These have changed since, and keep their present value: pw\n'
    for (const revision of [2, 1]) expect(await must(`rollback --yes --to ${revision} shop/`)).toContain(note)
  })

  it('rolls a wrong value back, and neither apply nor rollback brings a discarded value again', async () => {
    const { world, key, broken, type, must, running, values } = await deployed()
    await must('secret set --yes shop/pw', 'two')
    broken.push('pw@3')
    const failed = await type('secret set --yes shop/pw', 'wrong')
    expect([failed.exit, failed.stderr]).toEqual([
      1,
      expect.stringContaining('new value of the secret pw is discarded'),
    ])
    expect(await values(key)).toEqual({ 'shop/pw@2': 'two' })
    world.files.set('shop/web@.service', web('next'))
    await must('apply --yes shop/')
    expect(running()).toEqual(['web@1 next pw@2', 'web@2 next pw@2'])
    for (const revision of [1, 3]) {
      await must(`rollback --yes --to ${revision} shop/`)
      expect(running()).toEqual(['web@1 web pw@2', 'web@2 web pw@2'])
    }
    expect(await must('secret set --yes shop/pw', 'four')).toContain('version 4 is stored')
  })

  it('lists both versions if a unit that is not rolled back keeps the discarded one', async () => {
    const db = '[Service]\nExecStart=/usr/bin/db\nStateDirectory=db\n[X-Fleet]\nSecret=pw\n'
    const { broken, type, must } = await deployed({
      'db.service': db,
      'web@.service': `${web()}\n[X-Fleet]\nStartAfter=db.service\n`,
    })
    broken.push('pw@2')
    expect((await type('secret set --yes shop/pw', 'wrong')).stderr).toContain('units that are not rolled back keep it')
    expect(await must('secret list')).toMatch(
      /pw\t+1\t[^\n]*\tweb@[^\n]*\nshop\/pw\t+2 \(still in use\)[-\t]+db.service\t/,
    )
  })

  it('keeps a value when the first revision that names it fails for another reason', async () => {
    const { world, key, type, must, values } = await deployed()
    await must('secret set --yes shop/token', 'kept')
    world.files.set('shop/web@.service', `${web('broken')}Secret=token\n`)
    expect((await type('apply --yes shop/')).stderr).toContain('was rolled back')
    expect(await values(key)).toEqual({ 'shop/pw@1': 'one', 'shop/token@1': 'kept' })
  })

  it('rolls a value that is set after a damaged index was deleted', async () => {
    const { cluster, must, running } = await deployed()
    await cluster.store.delete(keyspace.secretIndex('shop'))
    await must('secret set --yes shop/pw', 'two')
    expect(running()).toEqual(['web@1 web pw@2', 'web@2 web pw@2'])
  })

  it('names a remedy that ends the halt of a unit that is not rolled back', async () => {
    const { key, broken, type, must, running, values } = await deployed({ 'web@.service': `${web()}AutoRollback=no\n` })
    broken.push('pw@2')
    const halted = await type('secret set --yes shop/pw', 'wrong')
    expect(halted.stderr).toContain('halted')
    expect(await values(key)).toEqual({ 'shop/pw@1': 'one', 'shop/pw@2': 'wrong' })
    expect((await type('secret set --yes shop/pw', 'wrong')).exit).toBe(1)
    await must(remedyIn(halted.stderr), 'one')
    expect([running(), await values(key)]).toEqual([['web@1 web pw@3', 'web@2 web pw@3'], { 'shop/pw@3': 'one' }])
  })

  it('does not downgrade a database that a rollback has left with the newer text', async () => {
    const db = (program: string) => unit(program, 'Sticky=yes')
    const after = 'StartAfter=db.service\n'
    const { world, type, must, running } = await deployed({ 'db.service': db('db'), 'web@.service': web() + after })
    world.files.set('shop/db.service', db('newdb')).set('shop/web@.service', web('broken') + after)
    expect((await type('apply --yes shop/')).stderr).toContain('db.service: not rolled back')
    await must('secret set --yes shop/pw', 'two')
    expect(running()).toEqual(['db newdb', 'web@1 web pw@2', 'web@2 web pw@2'])
  })

  it('takes any bytes up to 64 KiB, and refuses other input without repeating it', async () => {
    const { type, must, values, world } = await open(1)
    const key = await must('secret init')
    const bytes = Array.from({ length: 65_536 }, (_, at) => String.fromCharCode(at % 256)).join('')
    await must('secret set --yes shop/constructor', bytes)
    await fleetctlIn(world, ['secret', 'set', 'shop/typed'], { isTerminal: true, stdin: 'grün' })
    for (const [line, stdin] of [
      ['secret set --yes shop/a', `${bytes}x`],
      ['secret set --yes shop/a', ''],
      ['secret set --yes shop/a canary', 'x'],
      ['secret set --yes shop/a=canary', 'x'],
      ['secret set --yes canary', 'x'],
      ['secret set --yes shop/a@1', 'canary'],
      ['secret set --yes --only role shop/a', 'canary'],
      ['secret recover AGE-SECRET-KEY-1canary', ''],
      ['secret recover', 'AGE-SECRET-KEY-1canary'],
    ] as const) {
      const outcome = await type(line, stdin)
      expect([outcome.exit === 0, outcome.stdout + outcome.stderr], line).toEqual([
        false,
        expect.not.stringContaining('canary'),
      ])
    }
    expect(await values(key)).toEqual({
      'shop/constructor@1': bytes,
      'shop/typed@1': Buffer.from('grün').toString('latin1'),
    })
  })

  it('asks a terminal for the value at the prompt without echo', async () => {
    const { must, values, world } = await open(1)
    const key = await must('secret init')
    await fleetctlIn(world, ['secret', 'set', 'shop/pw'], { isTerminal: true, stdin: 'echoed', password: 'hidden' })
    expect(await values(key)).toEqual({ 'shop/pw@1': 'hidden' })
  })

  it('stores a final newline, so that it makes a new value', async () => {
    const { must, values } = await open(1)
    const key = await must('secret init')
    await must('secret set --yes shop/pw', 'one')
    await must('secret set --yes shop/pw', 'one\n')
    expect(await values(key)).toEqual({ 'shop/pw@2': 'one\n' })
  })

  it('has the documented limits in the API too, for each value of a request', async () => {
    const { cluster, must, storedValues } = await open(1)
    await must('secret init')
    const secret = (name: string, length = 1) => ({ name, base64: btoa('x'.repeat(length)) })
    const several = (prefix: string, length: number, bytes = 1) =>
      Array.from({ length }, (_, at) => secret(`${prefix}${at}`, bytes))
    const set = (secrets: ReturnType<typeof several>) => cluster.client.setSecrets('shop', { secrets })
    for (const [wrong, message] of [
      [secret('pw', 0), 'a secret has 1 to 65536 bytes'],
      [secret('pw', 65_537), 'a secret has 1 to 65536 bytes'],
      ...['a'.repeat(65), '.a', '-a', '_a', 'a/b'].map((name) => [secret(name), 'up to 64 letters'] as const),
    ] as const) {
      await expect(cluster.client.setSecret('shop', wrong), wrong.name).rejects.toThrow(message)
      await expect(set([secret('good'), wrong]), wrong.name).rejects.toThrow(message)
    }
    await expect(set(several('a', 17))).rejects.toMatchObject({ answer: { status: 400 } })
    expect(await storedValues()).toEqual([])

    await set(several('a', 16, (90 * 1024) / 16))
    for (const prefix of 'bcdefghijklmno') await set(several(prefix, 16))
    await set(several('p', 15))
    await expect(set(several('q', 2))).rejects.toThrow('has 255 secrets, and the limit is 256')
    await set([secret('q'.repeat(64)), secret('a0', 2)])
    await expect(cluster.client.setSecret('shop', secret('r'))).rejects.toThrow('has 256 secrets')
    await cluster.client.setSecret('shop', secret('a0', 3))
  })

  it('confirms a guess in a dry run only on request, which the audit log shows', async () => {
    const audited: unknown[] = []
    const { cluster, must } = await open([{ ports: { audit: ({ change }) => void audited.push(change) } }])
    await must('secret init')
    await must('secret set --yes shop/pw', 'one')
    const guess = { name: 'pw', base64: btoa('one') }
    const ask = async (isComparison: boolean) =>
      (await cluster.client.setSecrets('shop', { secrets: [guess], isDryRun: true, isComparison })).secrets[0]
    expect([
      await cluster.client.setSecret('shop', { ...guess, isDryRun: true }),
      await ask(false),
      await ask(true),
    ]).toMatchObject([{ isChanged: true }, { isChanged: true }, { isChanged: false }])
    expect(audited.slice(-2)).toEqual(['dry run: secret pw', 'dry run: secret pw: compared'])
  })

  it('keeps --only for later values until --anywhere, and writes it into the stored text', async () => {
    const { cluster, must } = await deployed()
    for (const { id } of cluster.machines) await must(`machine label --yes ${id} role=db`)
    expect(await must('secret set --yes --only role=db shop/pw', 'one')).toContain('version 2 is stored, only for')
    await must('secret set --yes shop/pw', 'three')
    expect(await must('cat web@1')).toMatch(/Secret=pw@3\nSecretOnly=role=db\n/)
    await must('secret set --yes --anywhere shop/pw', 'three')
    expect(await must('cat web@1')).not.toContain('SecretOnly')
  })

  it.each([
    ['the first apply', 0],
    ['an apply', 1],
  ])('reaches the units when it runs between the plan and the write of %s', async (_, revisions) => {
    const shop = await open()
    const { cluster, must, running, values } = shop
    const key = await must('secret init')
    await must('secret set --yes shop/pw', 'one')
    const commit = (program: string, basedOn: number) =>
      cluster.client.commitApplication('shop', { revision: revisionOf({ 'web@.service': web(program) }), basedOn })
    if (revisions === 1) await commit('old', 0)
    let isArmed = false
    await interceptWrites(shop, async (written) => {
      if (!isArmed || written !== keyspace.application('shop')) return
      isArmed = false
      await cluster.client.setSecret('shop', { name: 'pw', base64: btoa('two') })
    })
    isArmed = true
    const outcome = await commit('web', revisions).then(() => 'committed', String)
    expect(outcome).toMatch(revisions === 0 ? 'committed' : 'has changed since the plan was made')
    await cluster.clock.advance(20_000)
    const program = revisions === 0 ? 'web' : 'old'
    expect(running()).toEqual([`web@1 ${program} pw@2`, `web@2 ${program} pw@2`])
    expect(await values(key)).toEqual({ 'shop/pw@2': 'two' })
  })

  it('reaches the units when it runs between the plan and the write of a rollback', async () => {
    const shop = await deployed({}, 1)
    const { cluster, world, must, running } = shop
    world.files.set('shop/web@.service', unit('web', 'Replicas=2'))
    await must('apply --yes shop/')
    let isArmed = false
    await interceptWrites(shop, async (written) => {
      if (!isArmed || written !== keyspace.application('shop')) return
      isArmed = false
      await cluster.client.setSecret('shop', { name: 'pw', base64: btoa('two') })
    })
    isArmed = true
    await must('rollback --yes shop/')
    expect(running()).toEqual(['web@1 web pw@2', 'web@2 web pw@2'])
  })

  it('stores nothing if --only would leave the units without a machine', async () => {
    const { key, type, values } = await deployed({}, 1)
    expect((await type('secret set --yes --only role=db shop/pw', 'two')).exit).toBe(1)
    expect(await values(key)).toEqual({ 'shop/pw@1': 'one' })
  })

  it('changes nothing for the same value with the same labels in another order', async () => {
    const { cluster, must } = await open(1)
    await must('secret init')
    const set = (...only: string[]) => cluster.client.setSecret('shop', { name: 'pw', base64: btoa('one'), only })
    await set('role=db', 'disk=ssd')
    expect(await set('disk=ssd', 'role=db')).toMatchObject({ version: 1, isChanged: false })
  })

  it('applies all of several commands at once', async () => {
    const { cluster, must, running, values, world, key } = await deployed()
    await must('secret set --yes shop/token', 'a')
    world.files.set('shop/web@.service', `${web()}Secret=token\n`)
    await must('apply --yes shop/')
    const set = (name: string, value: string) => cluster.client.setSecret('shop', { name, base64: btoa(value) })
    const [two] = await Promise.all([set('pw', 'two'), set('token', 'b'), set('pw', 'other')])
    await cluster.clock.advance(20_000)
    expect(running()).toEqual(['web@1 web pw@3 token@2', 'web@2 web pw@3 token@2'])
    expect(await values(key)).toEqual({ 'shop/pw@3': two.version === 3 ? 'two' : 'other', 'shop/token@2': 'b' })
  })

  it('leaves no trace of a value in the store, the logs, the audit log or a reply', async () => {
    const audited: unknown[] = []
    const ports = { audit: (entry: unknown) => void audited.push(entry) }
    const { cluster, must, key } = await deployed({}, [{ ports }, { ports }])
    const canary = 'canary-canary-canary'
    const seen = [await must('secret set --yes --output json shop/pw', canary), await must('secret list --output json')]
    const wrong = [
      JSON.stringify(canary),
      { name: 'pw', base64: canary },
      { name: 'pw', base64: [canary] },
      { name: `${canary}!`, base64: '' },
      { name: 'pw', base64: '', only: [canary] },
      `{"base64":"${canary}`,
    ]
    for (const [method, path, bodies] of [
      ['PUT', 'apps/shop/secrets', wrong],
      ['POST', 'apps/shop/secrets', [...wrong, { secrets: canary }, ...wrong.map((one) => ({ secrets: [one] }))]],
      ['PUT', 'secrets/key', [...wrong, { key: [canary] }]],
    ] as const) {
      for (const body of bodies) {
        const reply = await readApiResponse(
          await cluster
            .machine(0)
            .fleet()
            .api(createApiRequest(method, `/fleet/v1/${path}`, body)),
        )
        expect(reply.status).toBe(400)
        seen.push(reply.text)
      }
    }
    await cluster.clock.advance(5000)
    const all = JSON.stringify([seen, audited, await cluster.store.range('/'), cluster.machines.map(({ log }) => log)])
    expect(all).toContain('secret pw: version 2')
    const hashes = ['sha1', 'sha256'].map((name) => createHash(name).update(canary).digest('hex'))
    for (const trace of [canary, btoa(canary), key.trim(), ...hashes]) expect(all).not.toContain(trace)
  })
})

describe('the history of grants', () => {
  it('has each secret before the grant is written, and holds the grant back while it cannot be written', async () => {
    const shop = await open(1)
    let isFull = true
    await interceptWrites(shop, (key) => {
      if (isFull && key.startsWith(keyspace.grantHistory) && key.endsWith('/token')) throw new Error('disk full')
    })
    await shop.must('secret init')
    for (const name of ['pw', 'token']) await shop.must(`secret set --yes shop/${name}`, 'one')
    shop.world.files.set('shop/db.service', unit('db', 'Secret=pw token'))
    await shop.must('apply --yes --no-block shop/')
    await shop.cluster.clock.advance(3000)
    expect((await shop.cluster.store.range(keyspace.allGrants)).entries).toEqual([])
    isFull = false
    await shop.cluster.clock.advance(20_000)
    expect(shop.running()).toEqual(['db db pw@1 token@1'])
  })

  /** A machine has registered three times, each with another key, and has reported no unit. */
  async function withThief() {
    const audited: unknown[] = []
    const edge = { 'edge.service': unit('edge', 'Global=true', 'Secret=pw') }
    const shop = await deployed(edge, [{ ports: { audit: ({ change }) => void audited.push(change) } }])
    const { cluster, must } = shop
    await must('secret set --yes blog/unused', 'two')
    const thief = 'f'.repeat(32)
    const model = JSON.parse((await cluster.store.get(keyspace.machine(cluster.machine(0).id)))?.value ?? '')
    for (const key of ['a', 'b', 'c']) {
      const claim = { ...model, ID: thief, Recipient: fakeAgeKey(key).recipient }
      await cluster.store.put(keyspace.machine(thief), JSON.stringify(claim))
      await cluster.clock.advance(500)
    }
    async function revoke(role: 'agent' | 'member', command = 'revoke', client = cluster.client): Promise<string> {
      const certificates = [{ machineId: thief, role, notAfter: '2030-01-01', isOverdue: false, hasCurrentCrl: true }]
      const world = worldAround(cluster, {
        ...client,
        authority: async () => ({ fingerprint: '', isRotating: false, revoking: [], certificates }),
        createJoinToken: async () => ({ id: '0', role, token: 'text' }),
        revokeMachine: (id) =>
          removeMachineRecords(cluster.store, keyspace, id, { keep: 'nothing' }).then(() => 'done'),
      })
      const { exit, stderr } = await fleetctlIn(world, ['machine', command, '--yes', thief])
      expect(exit, stderr).toBe(0)
      return stderr
    }
    return { ...shop, thief, audited, revoke }
  }

  it('shows a machine that reports nothing, in the list and once in the audit log', async () => {
    const { cluster, must, thief, audited } = await withThief()
    expect(JSON.parse(await must('secret list --output json shop/'))).toMatchObject([
      { machines: [cluster.machine(0).id, thief] },
    ])
    expect(audited.filter((change) => change === `grant shop/pw@1 to ${thief}`)).toHaveLength(1)
  })

  it('lets a revocation name the secrets that an agent has ever had, and all for a member', async () => {
    const { cluster, must, revoke } = await withThief()
    const remedies = (output: string) => output.match(/(?<=fleetctl )secret .*/g) ?? []
    expect(remedies(await revoke('agent'))).toEqual(['secret set shop/pw'])
    expect(remedies(await revoke('member', 'replace'))).toEqual(['secret set blog/unused', 'secret set shop/pw'])
    const failing = { ...cluster.client, grantHistory: () => Promise.reject(new Error('no answer')) }
    expect(await must(remedies(await revoke('agent', 'revoke', failing)).join())).toMatch(/shop\/pw.*ffffffff/)
    await must('destroy --yes shop/')
    expect(await revoke('agent')).toContain('shop/pw is removed')
    await cluster.store.put(keyspace.secretIndex('shop'), '{')
    expect(await revoke('member')).toMatch(/secret set shop\/pw\nThe list of secrets of shop\/ is damaged/)
  })
})

it('remove is refused while a unit names the secret; destroy deletes the values, and versions are not reused', async () => {
  const { world, key, type, must, values, storedValues } = await deployed()
  await must('secret set --yes blog/pw', 'other')
  const refused = await type('secret remove --yes shop/pw')
  expect([refused.exit, refused.stderr]).toEqual([1, expect.stringContaining('web@.service uses the secret pw')])
  world.files.set('shop/web@.service', unit('web', 'Replicas=2'))
  await must(remedyIn(refused.stderr))
  await must('secret remove --yes shop/pw')
  expect(await storedValues()).toHaveLength(1)
  expect((await type('secret remove --yes shop/pw')).stderr).toContain('There is no secret shop/pw')
  const rollback = await type('rollback --yes shop/')
  expect(rollback.exit).toBe(1)
  expect(await must(remedyIn(rollback.stderr), 'two')).toContain('version 2')
  await must('rollback --yes shop/')
  await must('destroy --yes shop/')
  expect(await storedValues()).toHaveLength(1)
  await must('secret set --yes shop/pw', 'three')
  expect(await values(key)).toEqual({ 'blog/pw@1': 'other', 'shop/pw@3': 'three' })
})

it('the replacement and the removal of a secret do not depend on the others, and leave them alone', async () => {
  const { key, must, values } = await deployed({}, 1)
  await must('secret set --yes shop/spare', 'kept')
  for (const value of ['a', 'b']) await must('secret set --yes shop/token', value)
  const others = { 'shop/pw@1': 'one', 'shop/spare@1': 'kept' }
  expect(await values(key)).toEqual({ ...others, 'shop/token@2': 'b' })
  await must('secret remove --yes shop/token')
  expect(await values(key)).toEqual(others)
})

it('a grant that the store has lost is written again within a minute', async () => {
  const { cluster } = await deployed({}, 1)
  const grants = async () =>
    (await cluster.store.range('/')).entries.flatMap(({ key }) => (key.includes('/grants/') ? key : []))
  const [grant = expect.unreachable()] = await grants()
  await cluster.store.delete(grant)
  await cluster.clock.advance(61_000)
  expect(await grants()).toEqual([grant])
})

it('destroy deletes the secrets of an application that was never applied, and no others', async () => {
  const { key, type, must, values } = await deployed()
  const before = await values(key)
  await must('secret set --yes blog/pw', 'other')
  expect(await must('destroy --yes blog/')).toBe('The secret blog/pw is removed\n')
  expect(await values(key)).toEqual(before)
  expect(await type('destroy --yes blog/')).toMatchObject({
    exit: 1,
    stderr: expect.stringContaining('no application blog/'),
  })
})

it('--only does not believe the metadata that a successor has inherited from a replaced machine', async () => {
  const { cluster, world, must, type } = await open([{}, { metadata: { role: 'db', 'fleet.arch': 'arm64' } }])
  const old = cluster.machine(1)
  await must('secret init')
  await cluster.clock.advance(5000)
  await old.stop()
  await removeMachineRecords(cluster.store, keyspace, old.id, { keep: 'identity' })
  const { clock, store } = cluster
  const successor = createTestMachine({ clock, kv: store.connect(), index: 1, config })
  onTestFinished(() => successor.stop())
  await successor.start()
  await cluster.clock.advance(5000)
  const known = (await cluster.client.listKnownMachines()).find(({ id }) => id === old.id)
  // The architecture is not inherited at all.
  expect([known?.metadata, { ...known?.apiMetadata }]).toEqual([{ role: 'db' }, {}])
  await must('secret set --yes --only role=db shop/pw', 'one')
  world.files.set('shop/db.service', unit('db', 'Secret=pw', 'MachineMetadata=role=db'))
  expect((await type('apply --yes shop/')).stderr).toContain('its secrets are only for machines with role=db')
  await must(`machine label --yes ${old.id} role=db`)
  await must('apply --yes shop/')
})

it.each([
  ['viewer', false, false],
  ['operator:shop/', false, false],
  ['deployer:shop*', false, false],
  ['deployer:web@*', false, false],
  ['deployer:blog/', false, false],
  ['deployer:shop/', true, false],
  ['deployer', true, false],
  ['admin', true, true],
])('the role %s may set and remove secrets of shop: %s; manage the key: %s', async (role, maySet, mayManage) => {
  const { cluster, key } = await deployed({}, 1)
  await cluster.client.putUser('ann', { roles: [role] })
  await cluster.client.switchAccess(true)
  const peer = {
    kind: 'tcp',
    address: '10.0.0.9',
    port: 1,
    isSecure: true,
    certificate: { commonName: 'ann', fingerprint256: '' },
  } as const
  const ask = async (method: string, path: string, body?: unknown) =>
    (
      await cluster
        .machine(0)
        .fleet()
        .api({ ...createApiRequest(method, `/fleet/v1/${path}`, body), peer })
    ).status
  expect([
    await ask('GET', 'secrets'),
    await ask('PUT', 'apps/shop/secrets', { name: 'pw', base64: btoa('two') }),
    await ask('PUT', 'apps/shop/secrets', { name: 'spare', base64: btoa('x') }),
    await ask('DELETE', 'apps/shop/secrets?secret=spare'),
    await ask('PUT', 'secrets/key', { key }),
    await ask('POST', 'secrets/key/rotation'),
  ]).toEqual([200, ...(maySet ? [200, 200, 204] : [403, 403, 403]), ...(mayManage ? [204, 200] : [403, 403])])
})

describe('secrets that belong together', () => {
  const edge = (program = 'web', ...fleet: string[]): string => unit(program, 'Secret=crt key', ...fleet)
  const pair = (flag: string): string => `--${flag} crt=new.crt --${flag} key=new.key shop/`
  async function withPair(...fleet: string[]) {
    const shop = await open(1)
    const write = (value: string) => shop.world.files.set('new.crt', `crt ${value}`).set('new.key', `key ${value}`)
    write('one').set('shop/web.service', edge('web', ...fleet))
    const key = await shop.must('secret init')
    await shop.must(`apply --yes ${pair('secret')}`)
    return { ...shop, write, values: () => shop.values(key) }
  }

  it('change in one revision, and a failure takes all of them back', async () => {
    const { write, broken, type, must, running, values } = await withPair()
    write('two')
    await must(`secret set --yes ${pair('from-file')}`)
    expect([running(), await must('history shop/')]).toEqual([
      ['web web crt@2 key@2'],
      expect.stringContaining('secret crt, key'),
    ])
    write('three')
    broken.push('key@3')
    expect((await type(`secret set --yes ${pair('from-file')}`)).exit).toBe(1)
    expect([running(), await values()]).toEqual([
      ['web web crt@2 key@2'],
      { 'shop/crt@2': 'crt two', 'shop/key@2': 'key two' },
    ])
  })

  it('change with the directory, once, and are set again by the remedy of a halted update', async () => {
    const { world, write, broken, type, must, running } = await withPair('AutoRollback=no')
    write('two').set('shop/web.service', edge('second', 'AutoRollback=no'))
    for (const _ of [1, 2]) expect(await must(`apply --yes ${pair('secret')}`)).toContain('revision 2 is done')
    expect(running()).toEqual(['web second crt@2 key@2'])
    write('three')
    broken.push('key@3')
    const { stderr } = await type(`secret set --yes ${pair('from-file')}`)
    world.files.set('FILE', 'four')
    await must(remedyIn(stderr))
    expect(running()).toEqual(['web second crt@4 key@4'])
  })

  it('go back with the directory in the rollback of an update that has not finished', async () => {
    const { write, type, must, running, values } = await withPair('AutoRollback=no')
    write('two').set('shop/web.service', edge('broken', 'AutoRollback=no'))
    await must(remedyIn((await type(`apply --yes ${pair('secret')}`)).stderr))
    expect([running(), await values()]).toEqual([
      ['web web crt@1 key@1'],
      { 'shop/crt@1': 'crt one', 'shop/key@1': 'key one' },
    ])
  })

  it('stay as they are after a bad file, a misspelt name, or staged values that no commit names', async () => {
    const { cluster, write, type, must, running, values } = await withPair()
    write('two')
    const typo = await type('secret set --yes --from-file crt=new.crt --from-file key=hunter2 shop/')
    expect([typo.exit, typo.stderr]).toEqual([1, expect.not.stringContaining('hunter2')])
    expect((await type('apply --yes --secret crt=new.crt --secret kye=new.key shop/')).stderr).toContain(
      'no unit uses the secret kye',
    )
    expect(Object.keys(await values())).toEqual(['shop/crt@1', 'shop/key@1'])
    await cluster.client.setSecrets('shop', { secrets: [{ name: 'crt', base64: btoa('x') }], isStaged: true })
    await must('apply --yes --restart shop/')
    expect(running()).toEqual(['web web crt@1 key@1'])
  })
})

it('secret set names the lines of a .env that systemd or podman reads differently than Node, and shows none of them', async () => {
  const { world, type, must } = await open(1)
  await must('secret init')
  const plain = `# comment\nA=hunter\nB="hunter two"\nC='a\\b$c'\n`
  const dotenv = `${plain}export KEY=hunter\nDB=hunter # prod\nP=a\\b\nN="a\\nb"\nPORT=3000\n`
  world.files.set('.env', dotenv)
  for (const line of ['shop/app.env', '--from-file app.env=.env shop/']) {
    const { stderr } = await type(`secret set --yes ${line}`, dotenv)
    expect(stderr).toMatch(/: 5, 6, 7(?:,| and) 8\n.*line 9 of app\.env sets PORT/s)
    expect(stderr).not.toContain('hunter')
  }
  const quoted = (await type('secret set --yes shop/app.env', `${plain}D = hunter\n`)).stderr
  expect(quoted).toMatch(/^Note: these lines of app\.env suit a service, .*: 3, 4(?:,| and) 5\n/)
  expect(quoted).not.toMatch(/hunter|Warning/)
  const development = (await type('secret set --yes shop/app.env', 'A=b\nNODE_ENV=development\n')).stderr
  expect(development).toMatch(/^Warning: line 2 of app\.env sets NODE_ENV/)
  const forBoth = '# comment\nA="old"\nA=hunter\n  B=hunter two\r\nC=\nNODE_ENV=test\nNODE_ENV=production\n'
  expect((await type('secret set --yes shop/app.env', forBoth)).stderr).not.toMatch(/Warning|Note/)
  expect((await type('secret set --yes shop/script', dotenv)).stderr).not.toContain('Warning')
})

it.each([
  ['a service', `EnvironmentFile=\${FLEET_SECRETS}/app.env`, false],
  ['a container', `ExecStartPre=/usr/bin/podman run --env-file \${FLEET_SECRETS}/app.env localhost/web`, true],
])('the quotes of a .env that %s reads (%s) get a warning from apply and secret set: %s', async (_, line, isWarned) => {
  const { world, type, must } = await open()
  await must('secret init')
  world.files.set('shop/web@.service', unit('web', 'Replicas=1', 'Secret=app.env', '[Service]', line))
  world.files.set('.env', 'A="b"\n')
  for (const command of ['apply --yes --secret app.env=.env shop/', 'secret set --yes shop/app.env']) {
    const { exit, stderr } = await type(command, 'A="b"\n')
    expect([exit, stderr.match(/^\w+(?=: .* quotes)/gm)], stderr).toEqual([0, isWarned ? ['Warning'] : null])
  }
})

it('secret set warns of the newline after a password, but not after a file or a variable', async () => {
  const { type, must } = await open(1)
  await must('secret init')
  const warned: string[] = []
  for (const value of ['pw\n', 'cHc=\n', 'pw', 'a\nb\n', 'KEY=value\n'])
    if ((await type('secret set --yes shop/pw', value)).stderr.includes('newline')) warned.push(value)
  expect(warned).toEqual(['pw\n', 'cHc=\n'])
})

it('an agent, which may not read about secrets, says where to list them, and its status is well', async () => {
  const { cluster, type } = await deployed()
  await cluster.machine(0).stop()
  await cluster.machine(0).start({ isAgent: true })
  await cluster.clock.advance(failoverMs)
  for (const command of ['list', 'grants']) {
    expect(await type(`secret ${command}`)).toMatchObject({
      exit: 1,
      stderr: expect.stringContaining('only an agent'),
    })
  }
  expect(await type('status')).toMatchObject({ exit: 0 })
})

describe("the cluster's key", () => {
  type Shop = Awaited<ReturnType<typeof deployed>>
  const state = async ({ cluster }: Pick<Shop, 'cluster'>): Promise<FleetSecrets['key']['state']> =>
    (await cluster.client.listSecrets()).key.state

  /** Another cluster, with new machine keys, on a copy of the lasting keys of the store. */
  async function restored({ cluster, world }: Shop, ports: TestMachineOptions['ports'] = {}) {
    const age = (name: string) => ({ cipher: createFakeAgeCipher(name), machineKey: fakeAgeKey(name) })
    const next = await open(
      ['n1', 'n2'].map((name) => ({ id: name.padEnd(32, '0').replace('n', 'e'), ports: { ...ports, age: age(name) } })),
    )
    for (const machine of next.cluster.machines) await machine.stop()
    for (const { key, value, ttlSeconds } of (await cluster.store.range('/')).entries)
      if (ttlSeconds === undefined && !key.endsWith('/target')) await next.cluster.store.put(key, value)
    for (const machine of next.cluster.machines) await machine.start()
    for (const [path, text] of world.files) next.world.files.set(path, text)
    await next.cluster.clock.advance(failoverMs)
    return next
  }

  /** The ports of a member whose CA has only the keys of backups. */
  function portsWithBackupKeys() {
    const backupKeys = [fakeAgeKey('backup1').identity]
    const backupKey = async () => backupKeys.join('\n')
    const replaceBackupKey = () => {
      backupKeys.unshift(fakeAgeKey(`backup${backupKeys.length + 1}`).identity)
      return backupKey()
    }
    return { authority: { backupKey, replaceBackupKey } } as TestMachineOptions['ports']
  }

  it('is handed to a machine that joins, and never to an agent or a machine that may not lead', async () => {
    const shop = await deployed({}, [{}, { config: { isAgent: true } }, { config: { engineDisabled: true } }, {}])
    const { cluster, keepers } = shop
    expect(await keepers()).toEqual(['1', '4'])
    for (const index of [1, 2])
      expect(await cluster.store.get(keyspace.keeper(cluster.machine(index).id))).toBeUndefined()
    const joined = createTestMachine({ clock: cluster.clock, kv: cluster.store.connect(), index: 4, config })
    onTestFinished(joined.kill)
    await cluster.powerOff(0)
    await joined.start()
    await cluster.clock.advance(2 * failoverMs)
    expect(await keepers()).toEqual(['1', '4', '5'])
    await removeMachineRecords(cluster.store, keyspace, cluster.machine(0).id, { keep: 'nothing' })
    await cluster.machine(3).stop()
    await cluster.machine(3).start({ engineDisabled: true })
    // Requests go to the first machine that runs, and the agent does not list secrets.
    await cluster.powerOff(1)
    await cluster.clock.advance(failoverMs)
    expect([await keepers(), await state(shop)]).toEqual([['5'], 'ready'])
    const { sealed = '' } = (await createRegistry(cluster.store, keyspace).secrets.readKey()) ?? {}
    const opens = async (index: number) =>
      (await cipher.decrypt(sealed, [fakeAgeKey(`m${index}`).identity])) !== undefined
    expect(await Promise.all([0, 1, 2, 3, 4].map(opens))).toEqual([false, false, false, false, true])
  })

  it('makes no write while nothing changes', async () => {
    const { cluster } = await deployed()
    await cluster.clock.advance(70_000)
    const read = async () => [
      (await cluster.store.range(keyspace.data)).entries,
      await cluster.store.get(keyspace.secretsChanged),
    ]
    const before = await read()
    await cluster.clock.advance(120_000)
    expect(await read()).toEqual(before)
  })

  it('is asked for after a restore on new machines, where units without secrets run meanwhile', async () => {
    const shop = await deployed({ 'mail.service': unit('mail') }, 3)
    const key = await shop.must('secret rotate-key --yes')
    const { type, must, running, cluster, keepers } = await restored(shop)
    expect(running()).toContain('mail mail')
    expect((await type('status')).stdout).toContain('-> fleetctl secret recover < KEY_FILE')
    expect((await type('secret init')).stderr).toContain('fleetctl secret recover')
    const refused = await type('secret set --yes shop/pw', 'two')
    expect((await type(remedyIn(refused.stderr), shop.key)).stderr).toContain('replaced by a newer one')
    expect((await type(remedyIn(refused.stderr), fakeAgeKey('other').identity)).stderr).toContain('not the key of this')
    await must(remedyIn(refused.stderr), `# kept on paper\r\n${key.split('\n')[0]}\r\n`)
    await cluster.clock.advance(failoverMs)
    expect(await keepers()).toEqual(['1', '2', '3', 'e', 'e'])
    expect(running()).toEqual(['mail mail', 'web@1 web pw@1', 'web@2 web pw@1'])
    expect(await must('secret set --yes shop/pw', 'one')).toContain('has this value already')
  })

  it('is replaced by init --force, which loses no value if the old key turns up', async () => {
    const shop = await deployed()
    await shop.must('secret set --yes shop/token', 'kept')
    const { type, must, values } = await restored(shop)
    const key = await must('secret init --force --yes')
    expect((await type('status')).stdout).toContain('-> fleetctl secret set --yes shop/token < FILE')
    await must('secret set --yes shop/pw', 'two')
    await must('secret recover', shop.key)
    expect(await values(key)).toEqual({ 'shop/pw@2': 'two', 'shop/token@1': 'kept' })
  })

  it('is the key of the backups in a cluster with a CA, follows it, and comes back with it', async () => {
    const ports = portsWithBackupKeys()
    const shop = await deployed({}, [{ ports }, { ports }])
    expect(shop.key).toBe(await shop.must('backup key'))
    const rotated = await shop.must('secret rotate-key --yes')
    expect([rotated, await shop.values(rotated)]).toEqual([await shop.must('backup key'), { 'shop/pw@1': 'one' }])
    expect(await shop.values(await shop.must('backup key --new --yes'))).toEqual({ 'shop/pw@1': 'one' })
    const next = await restored(shop, ports)
    expect([await state(next), next.running()]).toEqual(['ready', ['web@1 web pw@1', 'web@2 web pw@1']])
  })

  it('is not rotated to a keeper that is down, which gets it when it returns', async () => {
    const { cluster, must, keepers } = await deployed({}, 3)
    await cluster.powerOff(2)
    await cluster.clock.advance(failoverMs)
    await must('secret rotate-key --yes')
    const { sealed = '' } = (await createRegistry(cluster.store, keyspace).secrets.readKey()) ?? {}
    expect(await cipher.decrypt(sealed, [fakeAgeKey('m2').identity])).toBeUndefined()
    await cluster.powerOn(2)
    await cluster.clock.advance(failoverMs)
    expect(await keepers()).toEqual(['1', '2', '3'])
  })

  it('is not handed to a keeper that is down by backup key --new', async () => {
    const ports = portsWithBackupKeys()
    const { cluster, must, keepers } = await open([{ ports }, { ports }])
    await must('secret init')
    await cluster.clock.advance(5000)
    expect(await keepers()).toEqual(['1', '2'])
    await cluster.powerOff(1)
    await cluster.clock.advance(failoverMs)
    await must('backup key --new --yes')
    await cluster.clock.advance(5000)
    expect(await keepers()).toEqual(['1'])
  })

  it("opens every value after each rotation, even if another application's index is damaged", async () => {
    const { cluster, type, must, values } = await open(1)
    await must('secret init')
    for (const secret of ['blog/pw', 'shop/pw', 'shop/token']) await must(`secret set --yes ${secret}`, 'one')
    const all = { 'blog/pw@1': 'one', 'shop/pw@1': 'one', 'shop/token@1': 'one' }
    expect(await values(await must('secret rotate-key --yes'))).toEqual(all)
    await cluster.store.put(keyspace.secretIndex('archive'), '{')
    const { exit, stdout, stderr } = await type('secret rotate-key --yes')
    expect(exit).toBe(0)
    expect(stderr).toContain('archive cannot be read')
    expect(await values(stdout)).toEqual(all)
  })

  it('cannot be opened with the key that it has replaced', async () => {
    const { cluster, must } = await open(1)
    const old = await must('secret init')
    await must('secret rotate-key --yes')
    const { sealed } = (await createRegistry(cluster.store, keyspace).secrets.readKey()) ?? expect.unreachable()
    expect(await cipher.decrypt(sealed, [old.trim()])).toBeUndefined()
  })

  it('is printed with the backup keys from before secret init', async () => {
    const { must } = await open([{ ports: portsWithBackupKeys() }])
    const earlier = await must('backup key --new --yes')
    expect(await must('secret init')).toBe(earlier)
    expect(await must('secret rotate-key --yes')).toContain(earlier)
  })

  it('stays as it is in a healthy cluster, where recover only checks a copy', async () => {
    const { type, must } = await open(1)
    const key = await must('secret init')
    expect((await type('secret init --force --yes')).stderr).toContain('has its key for secrets already')
    expect((await type('secret recover', fakeAgeKey('other').identity)).stderr).toContain('not the key of this')
    await must('secret recover', key)
  })

  it('is rotated without a restart, and the old key opens no value afterwards', async () => {
    const { cluster, key, must, values } = await deployed()
    const starts = () => cluster.machines.flatMap(({ systemd }) => systemd.calls().filter((call) => /start/.test(call)))
    const before = starts()
    const rotated = await must('secret rotate-key --yes')
    expect(rotated.split('\n').slice(1).join('\n')).toBe(key)
    expect([await values(rotated), await values(key)]).toEqual([{ 'shop/pw@1': 'one' }, { 'shop/pw@1': undefined }])
    expect(starts()).toEqual(before)
  })
})

it.each([
  ['secret set --yes shop/pw', 'two', 8],
  ['secret rotate-key --yes', 'one', 4],
])(
  '%s loses nothing if a machine dies at any write, and can be repeated',
  async (line, value, writes) => {
    let fatalWrite = 1
    for (; ; fatalWrite++) {
      const shop = await deployed()
      let left = Number.POSITIVE_INFINITY
      let dead: TestMachine | undefined
      await interceptWrites(shop, (key, machine) => {
        if (!/secret/.test(key) || --left !== 0) return
        dead = machine
        shop.cluster.cut(machine)
      })
      left = fatalWrite
      await shop.type(`${line}${value === 'two' ? ' --no-block' : ''}`, value)
      await shop.cluster.clock.advance(20_000)
      if (dead === undefined) break
      await shop.cluster.powerOff(dead)
      await shop.cluster.clock.advance(failoverMs)
      const output = await shop.must(line, value)
      // A value that was being written is deleted after ten minutes.
      if ((await shop.storedValues()).length > 1) await shop.cluster.clock.advance(11 * 60_000)
      const values = await shop.values(value === 'two' ? shop.key : output)
      const [id = ''] = Object.keys(values)
      expect(Object.values(values), `write ${fatalWrite}`).toEqual([value])
      expect(shop.running(), `write ${fatalWrite}`).toEqual([1, 2].map((at) => `web@${at} web ${id.slice(5)}`))
    }
    expect(fatalWrite).toBeGreaterThanOrEqual(writes)
  },
  240_000,
)
