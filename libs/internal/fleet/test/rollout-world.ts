/** A test cluster with applications. Revisions are committed through the registry, so these tests do not depend on the API. */
import { createHash } from 'node:crypto'
import { isUnitReady } from '@cluster/fleet-api'
import { type Application, groupOf, type Revision, type RevisionGroup } from '@cluster/rollout'
import { createTestCluster, type TestClusterOptions } from '@cluster/testing/internal'
import { createKeyspace, createRegistry } from '../src/index.ts'

export const keyspace = createKeyspace()

/** A group whose program is `/bin/NAME VERSION`. The check of version `never-ready` fails. */
export const service = (
  name: string,
  version: string,
  fleet: readonly string[] = [],
  lines: readonly string[] = ['Restart=always'],
): RevisionGroup => ({
  name,
  text: [
    '[Service]',
    `ExecStart=/bin/program ${version}`,
    ...lines,
    '[X-Fleet]',
    'MaxUnavailable=1',
    'AutoRollback=yes',
    'ReadyTimeoutSec=20',
    ...fleet,
    '',
  ].join('\n'),
  targetState: 'launched',
  source: name,
})

/** `web@.service` with a port, a check and one spare. */
export const web = (version: string, fleet: readonly string[] = [], replicas = 3): RevisionGroup => ({
  ...service('web@.service', version, [
    'Port=auto',
    'HealthCheck=http /',
    'DrainSec=1',
    'MaxSurge=1',
    'Spread=machine',
    ...fleet,
  ]),
  replicas,
})

export type World = Awaited<ReturnType<typeof createWorld>>

export async function createWorld(options: TestClusterOptions = {}) {
  const health = ({ text }: { text: string }) => (text.includes('never-ready') ? 'GET /: 500' : undefined)
  const cluster = await createTestCluster({ health, ...options })
  const registry = createRegistry(cluster.store, keyspace)
  const { keys } = registry.api
  const application = (name = 'shop') => keys.application(name).get()

  /** The units that systemd runs, as `NAME=VERSION`, sorted. */
  const running = (): readonly string[] =>
    cluster.machines
      .flatMap(({ systemd }) =>
        systemd
          .upNames()
          .map(
            (unit) => `${unit.replace('.service', '')}=${/program (\S+)/.exec(systemd.startedTextOf(unit) ?? '')?.[1]}`,
          ),
      )
      .sort()

  /** Advances time in steps of half a second until the condition holds. `each` is called at every step. */
  async function until(isReached: () => unknown, each?: () => unknown): Promise<void> {
    for (let step = 0; !(await isReached()); step++) {
      if (step === 1200)
        throw new Error(
          `not reached: ${JSON.stringify([await application(), [...(await registry.readView()).records.steps], running()])}`,
        )
      await cluster.clock.advance(500)
      await each?.()
    }
  }

  async function change(edit: (before: Application) => Application, name = 'shop'): Promise<void> {
    const before = await application(name)
    if (before === undefined) throw new Error(`there is no application ${name}`)
    await keys.application(name).put(edit(before))
  }

  async function commit(
    groups: readonly RevisionGroup[],
    { name = 'shop', ...more }: Partial<Application> & { name?: string } = {},
  ): Promise<void> {
    const revision: Revision = { groups, sources: [] }
    const bytes = Buffer.from(JSON.stringify(revision))
    const sha256 = createHash('sha256').update(bytes).digest('hex')
    await keys.blob(sha256).put(bytes)
    const { revisions = [], good, scale = {} } = (await application(name)) ?? {}
    const record = { number: revisions.length + 1, sha256, atMs: 0, user: 'test', cause: { kind: 'apply' } as const }
    await keys.application(name).put({ state: 'rolling', revisions: [...revisions, record], good, scale, ...more })
  }

  /** Waits until the application is no longer under way, and returns its state. */
  async function outcome(each?: () => unknown, name = 'shop') {
    await until(async () => !/^(?:rolling|destroying)/.test((await application(name))?.state ?? ''), each)
    return (await application(name))?.state
  }

  return {
    ...cluster,
    registry,
    application,
    running,
    until,
    change,
    commit,
    outcome,
    async apply(groups: readonly RevisionGroup[], each?: () => unknown) {
      await commit(groups)
      return await outcome(each)
    },
    /** How many units of the group are ready, by their published states. */
    async readyCount(group: string): Promise<number> {
      const { states } = await registry.readView()
      return [...states].flatMap(([unit, byMachine]) =>
        groupOf(unit) === group ? [...byMachine.values()].filter(isUnitReady) : [],
      ).length
    },
    /** The invocation of each running unit, as `MACHINE/NAME`. */
    invocations: (): Record<string, string | undefined> =>
      Object.fromEntries(
        cluster.machines.flatMap(({ systemd }, at) =>
          systemd.upNames().map((unit) => [`${at}/${unit}`, systemd.runtimeOf(unit)?.invocationId]),
        ),
      ),
    startsOf: (unit: string): number =>
      cluster.machines.flatMap(({ systemd }) =>
        systemd.calls().filter((call) => call === `start ${unit}` || call === `restart ${unit}`),
      ).length,
    stepsOf: (group: string) => registry.engine.keys.steps(group).get(),
    leader: async () => cluster.machine((await registry.engine.readLease())?.machine ?? ''),
  }
}
