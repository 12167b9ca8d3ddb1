import { type TestCluster as BareCluster, createLogNetwork, createTestCluster } from '@cluster/testing/internal'
import {
  createApiRequest,
  machineIdAt,
  readApiResponse,
  sleepServiceText,
  startCluster,
  type TestCluster,
} from '@cluster/testing/support/api-cluster'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster({ size: 2, hasLogs: true, metadata: [{}, { disk: 'ssd' }] })
  await cluster.put('far.service', sleepServiceText('MachineMetadata=disk=ssd'))
  await cluster.put('nowhere.service', sleepServiceText('MachineMetadata=no=such'))
  await cluster.clock.advance(2000)
})
afterAll(() => cluster[Symbol.asyncDispose]())

/** Each machine logs its own number as the process ID. */
const pidsOf = (lines: unknown): readonly unknown[] =>
  Array.isArray(lines) ? lines.map((line: { readonly pid?: unknown }) => line.pid) : []

describe('the log of a unit', () => {
  it('comes from the machine that runs it, whichever is asked', async () => {
    for (const machine of cluster.machines) {
      const { status, json } = await cluster.ask('GET', '/fleet/v1/units/far.service/log?lines=2', undefined, machine)
      expect([status, json['machineID'], pidsOf(json['lines'])]).toEqual([200, machineIdAt(1), [1, 1]])
    }
  })

  it('comes from another machine when that is asked for, such as the one that the unit was on before', async () => {
    const { json } = await cluster.ask('GET', `/fleet/v1/units/far.service/log?machineID=${machineIdAt(0)}`)
    expect(pidsOf(json['lines'])).toEqual([0, 0, 0])
  })

  it('holds only what is younger than a time', async () => {
    const { json } = await cluster.ask('GET', '/fleet/v1/units/far.service/log?after=1')
    expect(json['lines']).toEqual([{ message: 'line 2', pid: 1, timeMs: 2 }])
  })

  it.each([
    ['far.service/log?lines=many', 400, '"lines" is a number, and "after" a time in milliseconds since the Unix epoch'],
    [
      'far.service/log?machineID=../job/far.service',
      400,
      'machine ID invalid: expect letters, digits, dots, dashes and underscores',
    ],
    ['nope.service/log', 404, 'unit does not exist'],
    ['nowhere.service/log', 409, 'no machine has nowhere.service'],
    ['far.service/log?machineID=x', 409, 'there is no machine x, or it is lost'],
  ])('%s is refused with %i', async (path, status, message) => {
    expect((await cluster.ask('GET', `/fleet/v1/units/${path}`)).json['error']).toEqual({ code: status, message })
  })

  const ask = async (commonName = 'ann') => {
    const peer = { kind: 'tcp', address: '10.0.0.1', port: 1, certificate: { commonName, fingerprint256: '' } } as const
    const request = { ...createApiRequest('GET', '/fleet/v1/units/far.service/log'), peer }
    return await readApiResponse(await cluster.wait(Promise.resolve(cluster.machine(0).fleet().api(request))))
  }

  it('is not refused because one user has many open requests', async () => {
    const answers = await Promise.all([...Array.from({ length: 70 }, () => ask('eve')), ask()])
    expect(answers.filter(({ status }) => status !== 200)).toEqual([])
  })
})

describe('a classic cluster', () => {
  it('serves the log of the machine that is asked, and refuses all that needs members with one message', async () => {
    const streamPorts = createLogNetwork(1, () => classic.machine(0)).portsOf(0)?.streamPorts
    await using classic: BareCluster = await createTestCluster({ machines: [{ ports: { streamPorts } }, {}] })
    const { client, wait } = classic
    for (const [index, { id }] of classic.machines.entries())
      await wait(
        client.putUnit(`on${index}.service`, { text: sleepServiceText(`MachineID=${id}`), targetState: 'launched' }),
      )
    await classic.settle()
    expect((await wait(client.readLog('on0.service'))).lines).toEqual([])
    const requests = [
      'GET units/on1.service/log',
      'GET logs?unit=on1.service',
      'GET store',
      'GET cluster-info',
      'GET authority',
    ]
    for (const [method = '', path] of requests.map((line) => line.split(' '))) {
      const reply = classic
        .machine(0)
        .fleet()
        .api(createApiRequest(method, `/fleet/v1/${path}`))
      expect((await readApiResponse(await wait(Promise.resolve(reply)))).text, path).toContain(
        'fleetctl cluster migrate',
      )
    }
  })
})
