/** A wrong argument gives a coded error that names it, before any request. */
import { connectFleetOps, type FleetOps } from '@cluster/fleet-ops'
import { connectFleetOps as connectInPage } from '@cluster/fleet-ops/browser'
import { expect, it } from 'vitest'

const ops = await connectInPage({ fetch: () => Promise.reject(new Error('no network')) })

const [name, options, files] = ['shop', {}, { 'web.service': '[Service]\nExecStart=/bin/web\n' }]
const valid: Readonly<Record<keyof FleetOps, Readonly<Record<string, unknown>>>> = {
  apply: { name, files, options },
  diff: { name, files, options },
  rollback: { name, options },
  promote: { name, options },
  scale: { name, count: 1, options },
  destroy: { name, options },
  listApplications: { options },
  getApplication: { name, options },
  history: { name, options },
  submit: { name, text: '', options },
  start: { name, text: '', options },
  stop: { name, options },
  restart: { name, options },
  waitFor: { name, condition: 'running', options },
  listUnits: { name, options },
  why: { name, options },
  logs: { name, options },
  followLogs: { name, options },
  events: { name, options },
  followEvents: { name, options },
  createSecretKey: { options },
  setSecrets: { application: name, values: { a: 'x' }, options },
  listSecrets: { application: name, options },
  removeSecret: { application: name, name, options },
  status: { options },
  listMachines: { options },
  cordon: { machines: 'm1', options },
  uncordon: { machines: 'm1', options },
  drain: { machines: ['m1'], options },
  rebalance: { options },
  whatIf: { question: { kind: 'lose', machines: ['m1'] }, options },
  listData: { options },
  listUnusedData: { name, options },
  removeData: { name, options },
  backUp: { name, options },
  verifyBackup: { name, options },
  restore: { name, options },
  moveWithData: { name, options },
}

async function call(method: string, args: readonly unknown[]): Promise<unknown> {
  const result = Reflect.get(ops, method)(...args)
  return await (Symbol.asyncIterator in result ? result.next() : result)
}

const naming = (argument: string) => ({
  code: 'fleet-ops/invalid-argument',
  message: expect.stringContaining(argument),
})

it.each(Object.entries(valid))('%s names each wrong argument', async (method, parameters) => {
  const args = Object.values(parameters)
  for (const [index, parameter] of Object.keys(parameters).entries())
    for (const wrong of [null, -1, true, [7], { unknown: 7 }, Promise.resolve(), Symbol('wrong')])
      await expect(call(method, args.with(index, wrong))).rejects.toMatchObject(naming(parameter))
  await expect(call(method, args.with(-1, { signal: 5 }))).rejects.toMatchObject(naming('options.signal'))
  await expect(call(method, [...args, {}])).rejects.toMatchObject(naming('options'))
  await expect(call(method, args)).rejects.toMatchObject({ code: expect.not.stringContaining('invalid-argument') })
})

it.each<[string, unknown[], string]>([
  ['apply', ['./shop'], 'name'],
  ['apply', [name], 'files is missing'],
  ['apply', [name, new Map()], 'files'],
  ['apply', [name, { '../a.service': '' }], '"../a.service"'],
  ['apply', [name, { 'a.service': [{ section: 'Service' }] }], 'files["a.service"]'],
  ['apply', [name, files, { force: true }], 'options.force is unknown'],
  ['apply', [name, files, { overlays: ['production'] }], 'options.overlays'],
  ['apply', [name, './shop'], 'files is a path'],
  ['start', [name, { timeoutMs: 5 }], 'text'],
  ['scale', [name, '3'], 'count'],
  ['rollback', [name, 3], 'options'],
  ['logs', [name, { sinceMs: new Date() }], 'options.sinceMs'],
  ['logs', [name, { revision: 1, machine: 'm1' }], 'options.machine'],
  ['setSecrets', [name, { password: '' }], 'values'],
  ['whatIf', [{ kind: 'lose', machines: 'm1' }], 'question.machines'],
  ['whatIf', [{ kind: 'all', questions: [{ kind: 'lose' }] }], 'question.questions[0].args'],
])('%s(%j) names %s', (method, args, argument) => expect(call(method, args)).rejects.toMatchObject(naming(argument)))

it.each([connectFleetOps, connectInPage])('connectFleetOps names a wrong option', async (connect) => {
  const connectWith = (given: unknown) => Reflect.apply(connect, undefined, [given])
  await expect(connectWith('unix:///run/fleet.sock')).rejects.toMatchObject(naming('options'))
  await expect(connectWith({ url: '' })).rejects.toMatchObject(naming('options.url'))
  await expect(connectWith({ endpoint: 5 })).rejects.toMatchObject(naming('options.endpoint'))
})

it('no message repeats a secret', async () => {
  for (const args of [
    [name, 'hunter2'],
    [name, { 'a hunter2': 'hunter2' }],
    [name, 'password', 'hunter2'],
  ])
    await expect(call('setSecrets', args)).rejects.toMatchObject({ message: expect.not.stringContaining('hunter2') })
})
