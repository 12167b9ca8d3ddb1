/** The methods for applications, logs, secrets and machines, against the real fleetd in virtual time. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { FleetOpsError } from '@cluster/fleet-ops'
import { type SimulateClusterOptions, simulateCluster } from '@cluster/testing'
import { describe, expect, it, onTestFinished } from 'vitest'

const web = (program: string, ...lines: readonly string[]) => ({
  'web@.service': ['[Service]', `ExecStart=${program}`, '[X-Fleet]', 'Replicas=2', ...lines, ''].join('\n'),
})
const checked = ['Port=auto', 'HealthCheck=http /', 'ReadyTimeoutSec=60']

async function setUp(options?: SimulateClusterOptions) {
  const cluster = await simulateCluster(options)
  onTestFinished(cluster.close)
  return cluster
}

/** A cluster whose health checks fail while `health.fails` holds, and whose failing programs log an error. */
async function setUpFailing() {
  const health = { fails: (_text: string): boolean => false }
  const cluster = await setUp({
    health({ unit, text }) {
      if (!health.fails(text)) return undefined
      cluster.writeLog(unit, 'Error: Cannot find module "left-pad"')
      return 'GET /: 500'
    },
  })
  return { ...cluster, health }
}

const failure = {
  application: 'shop',
  unit: expect.stringMatching(/^web@\d\.service$/),
  machineId: expect.stringMatching(/^\w{32}$/),
  reason: { text: expect.stringContaining('GET /: 500') },
  log: expect.arrayContaining([expect.stringContaining('left-pad')]),
}

describe('the error has the revision, the unit, the cause and the log', () => {
  it('of an apply that is rolled back, whose output `logs` still has', async () => {
    const { ops, health } = await setUpFailing()
    await ops.apply('shop', web('/bin/v1', ...checked))
    health.fails = (text) => text.includes('v2')
    const applying = ops.apply('shop', web('/bin/v2', ...checked))
    await expect(applying).rejects.toMatchObject({ ...failure, code: 'fleet-ops/rolled-back', revision: 2 })
    expect(await ops.getApplication('shop')).toMatchObject({ revision: 1, ready: 2, isHealthy: false })
    expect((await ops.logs('shop', { revision: 2 }))[0]?.message).toContain('left-pad')
    await expect(ops.logs('shop', { revision: 1 })).rejects.toMatchObject({ code: 'fleet-ops/not-found' })
    await expect(ops.apply('shop', web('/bin/v2', ...checked))).rejects.toMatchObject({
      refusals: [{ kind: 'failed-before', revision: 2 }],
      hint: expect.stringContaining('isRetry'),
    })
  })

  it('of a first apply, which halts', async () => {
    const { ops, health } = await setUpFailing()
    health.fails = () => true
    const applying = ops.apply('shop', web('/bin/v1', ...checked))
    await expect(applying).rejects.toMatchObject({ ...failure, code: 'fleet-ops/halted', revision: 1 })
  })

  it('of a rollback', async () => {
    const { ops, health } = await setUpFailing()
    for (const program of ['/bin/v1', '/bin/v2']) await ops.apply('shop', web(program, ...checked))
    health.fails = (text) => text.includes('v1')
    await expect(ops.rollback('shop')).rejects.toMatchObject({ ...failure, revision: 3 })
  })

  it('of a promotion', async () => {
    const { ops, health } = await setUpFailing()
    for (const program of ['/bin/v1', '/bin/v2']) await ops.apply('shop', web(program, 'Canary=1', ...checked))
    health.fails = (text) => text.includes('v2')
    await expect(ops.promote('shop/')).rejects.toMatchObject({ ...failure, revision: 2 })
  })

  it('of a new secret', async () => {
    const { ops, health } = await setUpFailing()
    await ops.createSecretKey()
    await ops.apply('shop', web('/bin/v1', 'Secret=password', ...checked), { secrets: { password: 'one' } })
    health.fails = () => true
    await expect(ops.setSecrets('shop', { password: 'two' })).rejects.toMatchObject({ ...failure, revision: 2 })
  })

  it('of a scale, and of a wait that times out', async () => {
    const { ops, health } = await setUpFailing()
    await ops.apply('shop', web('/bin/v1', ...checked))
    health.fails = () => true
    await expect(ops.scale('web@', 3)).rejects.toMatchObject({
      ...failure,
      code: 'fleet-ops/start-failed',
      revision: 1,
    })
    const waiting = ops.scale('web@', 4, { timeoutMs: 40_000 })
    await expect(waiting).rejects.toMatchObject({ ...failure, code: 'fleet-ops/timeout', revision: 1 })
  })
})

it('scale and destroy resolve only when the units have stopped', async () => {
  const { ops, runsOn } = await setUp()
  await ops.apply('shop', web('/bin/v1', 'Port=auto'))
  expect(await ops.scale('shop', 1)).toMatchObject({ ready: 1, size: 1 })
  expect(runsOn('web@2.service')).toEqual([])
  await ops.destroy('shop')
  expect(runsOn('web@1.service')).toEqual([])
  expect(await ops.listApplications()).toEqual([])

  await ops.start('solo', '[Service]\nExecStart=/bin/solo\n[X-Fleet]\nPort=auto\n')
  await ops.destroy('solo')
  expect(runsOn('solo.service')).toEqual([])
})

it('apply reads a directory with its overlay, and gives the errors in its files as data', async () => {
  const { ops } = await setUp()
  const folder = mkdtempSync(join(tmpdir(), 'fleet-ops-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [base, overlay] = [join(folder, 'base'), join(folder, 'production')]
  const dropIn = join(overlay, 'web@.service.d/size.conf')
  for (const path of [base, join(dropIn, '..')]) mkdirSync(path, { recursive: true })
  writeFileSync(join(base, 'web@.service'), web('/bin/v1')['web@.service'])
  writeFileSync(dropIn, '[X-Fleet]\nReplicas=3\n')
  expect(await ops.apply('shop', base, { overlays: [overlay] })).toMatchObject({ ready: 3 })
  await expect(ops.apply('shop', join(folder, 'none'))).rejects.toMatchObject({
    code: 'fleet-ops/invalid-unit',
    problems: [{ path: join(folder, 'none') }],
  })
})

it('secrets can be set before the first apply, and go with their application', async () => {
  const { ops } = await setUp()
  await expect(ops.setSecrets('shop', { a: 'x' })).rejects.toMatchObject({
    refusals: [{ kind: 'no-key' }],
    hint: expect.stringContaining('createSecretKey'),
  })
  await ops.createSecretKey()
  await ops.setSecrets('shop', { a: 'x', b: new Uint8Array([1]) })
  await ops.removeSecret('shop', 'a')
  expect(await ops.listSecrets('shop')).toMatchObject([{ name: 'b' }])
  await ops.destroy('shop/')
  expect(await ops.listSecrets()).toEqual([])
})

it('logs merges the machines, and does not pass a part for the whole', async () => {
  const { ops, writeLog, advance, runsOn, cut } = await setUp()
  await ops.apply('shop', web('/bin/v1'))
  for (const unit of ['web@2.service', 'web@1.service']) {
    writeLog(unit, `hello from ${unit}`)
    await advance(10)
  }
  expect((await ops.logs('shop')).map(({ unit }) => unit)).toEqual(['web@2.service', 'web@1.service'])
  expect(await ops.logs('web@', { lines: 1 })).toMatchObject([{ message: 'hello from web@1.service' }])

  cut(runsOn('web@2.service')[0] ?? '')
  await expect(ops.logs('shop')).rejects.toMatchObject({ code: 'fleet-ops/incomplete-log' })
  expect(await ops.logs('shop', { onGap: () => undefined })).toMatchObject([{ unit: 'web@1.service' }])
})

it('followLogs yields new lines, and ends without an error at an abort', async () => {
  const { ops, writeLog, advance } = await setUp()
  await ops.apply('shop', web('/bin/v1'))
  const [done, seen] = [new AbortController(), new Set<string>()]
  const following = (async () => {
    for await (const { message } of ops.followLogs('shop', { signal: done.signal })) seen.add(message)
  })()
  await advance(5000)
  writeLog('web@2.service', 'news')
  await advance(5000)
  done.abort()
  await following
  expect([...seen]).toEqual(['news'])
})

it('drain and uncordon take host names', async () => {
  const { ops, runsOn } = await setUp()
  await ops.start('web', '[Service]\nExecStart=/bin/web\n')
  expect(await ops.drain('m1')).toMatchObject({ isDone: true })
  expect(runsOn('web.service')).not.toEqual(['m1'])
  await ops.uncordon(['m1'])
  await ops.cordon('m3')
  expect((await ops.listMachines()).map(({ state }) => state)).toEqual(['up', 'up', 'cordoned'])
})

it('an unknown name is `not-found` for every method, and a refusal has its kind', async () => {
  const { ops } = await setUp()
  const methods = ['rollback', 'promote', 'destroy', 'getApplication', 'history', 'stop', 'restart', 'why'] as const
  for (const method of [...methods, 'logs', 'events', 'drain', 'cordon', 'uncordon', 'backUp'] as const)
    await expect(ops[method]('none'), method).rejects.toMatchObject({ code: 'fleet-ops/not-found' })
  await expect(ops.scale('none@', 1)).rejects.toMatchObject({ code: 'fleet-ops/not-found' })
  await ops.apply('shop', web('/bin/v1'))
  await expect(ops.rollback('shop')).rejects.toMatchObject({
    code: 'fleet-ops/refused',
    refusals: [{ kind: 'no-revision' }],
  })
})

it('an abort during an update is a coded error with the revision', async () => {
  const { ops } = await setUp()
  const stop = new AbortController()
  const applying = ops.apply('shop', web('/bin/v1'), { signal: stop.signal, onEvent: () => stop.abort() })
  await expect(applying).rejects.toMatchObject({ code: 'fleet-ops/aborted', revision: 1 })
})

it('instanceof recognises the error of another copy of the package', () => {
  expect(Object.assign(new Error(), { code: 'fleet-ops/timeout', hint: '' }) instanceof FleetOpsError).toBe(true)
  expect(Object.assign(new Error(), { code: 'kv/timeout', hint: '' }) instanceof FleetOpsError).toBe(false)
})
