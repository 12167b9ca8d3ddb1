import { expect, it } from 'vitest'
import { kvContract } from './contracts/kv.ts'
import { createManualClock, createModelKv, simulateCluster } from './index.ts'
import { simulateReplica } from './replica.ts'

const web = '[Service]\nExecStart=/bin/web\n'

it('the logs of the other machines stay readable after the first one is lost', async () => {
  await using cluster = await simulateCluster({ machines: [{}, {}, { hostName: 'gpu', metadata: { gpu: 'yes' } }] })
  await cluster.ops.start('web', `${web}[X-Fleet]\nMachineMetadata=gpu=yes\n`)
  expect(cluster.runsOn('web.service')).toEqual(['gpu'])
  cluster.writeLog('web.service', 'hello')
  await cluster.powerOff('m1')
  await cluster.settle()
  expect(await cluster.ops.logs('web')).toMatchObject([{ message: 'hello' }])
})

it('a crashed unit without Restart= has failed', async () => {
  await using cluster = await simulateCluster({ machines: 1 })
  await cluster.ops.start('web', web)
  cluster.crash('web.service')
  const startMs = cluster.nowMs()
  await cluster.advance(2500)
  expect(cluster.nowMs() - startMs).toBe(2500)
  expect(await cluster.ops.listUnits()).toMatchObject([{ kind: 'failed' }])
})

it('every public function names a wrong argument', async () => {
  await using cluster = await simulateCluster({ machines: 1 })
  const cases: readonly [(...args: never) => unknown, unknown[], string][] = [
    [simulateCluster, [3], 'options'],
    [simulateCluster, [{ machines: 0 }], 'options.machines'],
    [simulateCluster, [{ machines: [] }], 'options.machines'],
    [simulateCluster, [{ machines: [{ name: 'a' }] }], 'options.machines[0].name'],
    [cluster.advance, ['1s'], 'ms'],
    [cluster.runsOn, ['web'], 'unit'],
    [cluster.powerOff, [0], 'machine'],
    [cluster.powerOn, ['m9'], 'machine'],
    [cluster.cut, [], 'machine'],
    [cluster.heal, [], 'machine'],
    [cluster.crash, ['web.service'], 'unit'],
    [cluster.writeLog, ['web.service', 5], 'message'],
    [createManualClock, [new Date()], 'startMs'],
    [createManualClock().advance, [], 'ms'],
    [createModelKv, [{ clock: Date }], 'options.clock'],
    [kvContract, [{ name: 'mine' }], 'options.open'],
    [simulateReplica, [], 'options'],
    [simulateReplica, [{ seed: 1 }], 'options.createMachine'],
  ]
  for (const [call, args, name] of cases)
    await expect((async () => Reflect.apply(call, undefined, args))(), name).rejects.toMatchObject({
      code: 'testing/invalid-argument',
      message: expect.stringContaining(name),
    })
})

it('operations are unavailable while no machine runs, and after the cluster is closed', async () => {
  await using cluster = await simulateCluster({ machines: 1 })
  await cluster.powerOff('m1')
  await expect(cluster.ops.listUnits()).rejects.toMatchObject({ code: 'fleet-ops/unavailable' })
  await cluster.powerOn('m1')
  await cluster.settle()
  expect(await cluster.ops.listUnits()).toEqual([])
  await cluster.close()
  await expect(cluster.ops.listUnits()).rejects.toMatchObject({ code: 'fleet-ops/unavailable' })
})

it('an aborted call fails as with a real cluster', async () => {
  await using cluster = await simulateCluster({ machines: 1 })
  const signal = AbortSignal.abort()
  for (const call of [
    () => cluster.ops.listUnits(undefined, { signal }),
    () => cluster.ops.start('web', web, { signal }),
  ])
    await expect(call()).rejects.toMatchObject({ code: 'fleet-ops/aborted' })
  expect(await cluster.ops.listUnits()).toEqual([])
})

it('closing the operations leaves the units running', async () => {
  await using cluster = await simulateCluster({ machines: 1 })
  await cluster.ops.start('web', web)
  await cluster.ops.close()
  expect(cluster.runsOn('web.service')).toEqual(['m1'])
  await expect(cluster.powerOff('zz')).rejects.toThrow('machine has an invalid value, expected an ID or one of m1')
})
