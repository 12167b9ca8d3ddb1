/** The console can do nothing that fleetctl cannot: the command that it prints makes the same requests as its action. */
import { type Action, openSession, type QueryOf, type ValueOf, type ViewName } from '@cluster/cluster-view'
import { valueOr } from '@cluster/prelude'
import { hashOptions, readOptions } from '@cluster/unit-file/internal'
import { expect, it, onTestFinished } from 'vitest'
import { service } from './running-world.ts'
import { advance, createWorld, first, fleetctlIn, second, type World } from './world.ts'

/** Splits a command as a shell does, without the program's name. */
const argvOf = (command: string): readonly string[] =>
  (command.match(/(?:'[^']*'|[^\s'])+/g) ?? []).slice(1).map((word) => word.replaceAll("'", ''))

async function openConsole() {
  const world = await createWorld()
  world.files.set('db.service', service())
  world.files.set('shop/web@.service', service('[X-Fleet]', 'Replicas=2'))
  for (const command of ['start db', 'apply --yes shop/'])
    expect(await fleetctlIn(world, command.split(' '))).toMatchObject({ exit: 0 })
  const session = openSession({ fleet: world.api.client, clock: world.cluster.clock })
  onTestFinished(() => world.cluster.wait(Promise.resolve(session[Symbol.asyncDispose]())))
  const read = <Name extends ViewName>(name: Name, query: QueryOf<Name>) =>
    world.cluster.wait(
      new Promise<ValueOf<Name>>((resolve, reject) => {
        const stop = session.subscribe(name, query, (update) => {
          stop()
          if ('value' in update) resolve(update.value)
          else reject(new Error(update.error.join('\n')))
        })
      }),
    )
  return { world, session, read }
}

const takeWrites = ({ api }: World): readonly string[] =>
  api.requests
    .splice(0)
    .filter((request) =>
      /^(PUT|DELETE|ORDER|(UN)?CORDON|changeMeta|requestStep|promote|rollBack|scale|(request|cancel)Reboot|(start|cancel)Rebalance)/.test(
        request,
      ),
    )
    // The editor sends a text and leaves the target state alone; fleetctl sends options and the state that the unit has.
    .map((request) => request.replace(/^(PUT \S+) \S+/, '$1').replace(/^(PUT \S+) -$/, '$1 launched'))

const edited = service('Nice=1')

/** In this order, each action has an effect. The compiler asks for every kind. */
const actions: { readonly [Kind in Action['kind']]: Action & { readonly kind: Kind } } = {
  stop: { kind: 'stop', units: ['db.service'] },
  start: { kind: 'start', units: ['db.service'] },
  restart: { kind: 'restart', units: ['db.service'] },
  submit: {
    kind: 'submit',
    unit: 'db.service',
    text: edited,
    baseHash: hashOptions(valueOr(readOptions(service()), [])),
  },
  move: { kind: 'move', unit: 'db.service', leavesData: true },
  label: { kind: 'label', machine: first, labels: ['rack=a 1', 'az-'] },
  drain: { kind: 'drain', machines: [second] },
  cordon: { kind: 'cordon', machines: [first, second] },
  uncordon: { kind: 'uncordon', machines: [first, second] },
  // The test takes the moves from the view.
  rebalance: { kind: 'rebalance', moves: [], maxMoves: 1 },
  'cancel-rebalance': { kind: 'cancel-rebalance' },
  scale: { kind: 'scale', application: 'shop', group: 'web@.service', count: 3 },
  promote: { kind: 'promote', application: 'shop' },
  rollback: { kind: 'rollback', application: 'shop', to: 1 },
  'release-brake': { kind: 'release-brake' },
  destroy: { kind: 'destroy', units: ['db.service'] },
  reboot: { kind: 'reboot', machines: [second] },
  'cancel-reboot': { kind: 'cancel-reboot', machines: [second] },
}

it('prints for every action a command that makes the same requests', async () => {
  const [{ world, session, read }, twin] = [await openConsole(), (await openConsole()).world]
  twin.files.set('./db.service', edited)
  for (const listed of Object.values(actions)) {
    const action = listed.kind === 'rebalance' ? ((await read('rebalance', listed)).action ?? listed) : listed
    if (action.kind === 'promote') {
      expect((await read('actionPreview', action)).problem).toContain('no canary')
      for (const each of [world, twin]) {
        each.files.set('shop/web@.service', service('Nice=1', '[X-Fleet]', 'Replicas=2', 'Canary=1'))
        await fleetctlIn(each, ['apply', '--yes', 'shop/'])
      }
    }
    for (const each of [world, twin]) takeWrites(each)
    const { command } = await read('actionPreview', action)
    await world.cluster.wait(session.act(action))
    for (let second = 0; second < 4; second++) await advance(world)
    const noBlock = action.kind === 'rebalance' || action.kind === 'reboot' ? ['--no-block'] : []
    const { exit, stderr } = await fleetctlIn(twin, [...argvOf(command), ...noBlock], { answer: 'y' })
    expect(exit, `${command}: ${stderr}`).not.toBe(2)
    const writes = takeWrites(world)
    expect(writes, command).not.toEqual([])
    expect(writes, command).toEqual(takeWrites(twin))
  }
})

it('prints for every stack of questions a command that predicts the same moves', async () => {
  const { world, read } = await openConsole()
  for (const q of [
    `lose ${first}; lose ${second}`,
    `drain ${second}`,
    'lose az=us-west-1a; add az=a',
    `cordon ${first}; uncordon ${first}; relabel ${first} rack=a\\x201 az-; edit db MachineMetadata=az=us-west-1b; stop web@1`,
    `lose ${first}; recover ${first}; move db; start web@7; remove web@2`,
  ]) {
    const answer = await read('whatIf', { q })
    const { stdout, stderr } = await fleetctlIn(world, [...argvOf(answer.command), '--output', 'json'])
    expect(stderr).toBe('')
    const moves = (list: readonly { unit: string; to: string }[]) => list.map(({ unit, to }) => `${unit} ${to}`).sort()
    const { consequences } = JSON.parse(stdout)
    expect(answer.kind === 'answer' && moves(answer.moves.items), q).toEqual(
      moves([...consequences.moves, ...consequences.held]),
    )
  }
})
