/** A cluster in which some machines have the previous release. The suite `upgrade` has the real one. */
import { readFileSync } from 'node:fs'
import { machineIdAt, sleepServiceText, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { fleetSettingKeys } from '@cluster/unit-file/internal'
import { describe, expect, it } from 'vitest'
import { clusterFeatures, findFeatureObstacle } from '../src/registry/cluster-version.ts'
import { engineVersion, machineRecordCodec } from '../src/registry/codec.ts'
import { keyDeclarations } from '../src/registry/keys.ts'
import { isJsonObject } from '../src/registry/stored-value.ts'
import { viewOf } from './secret-views.ts'
import { machineKeys } from './view-keys.ts'

const record = (more: object) =>
  machineRecordCodec.encode({ publicIp: '', metadata: {}, version: '0.1.0', hostName: 'old', ...more })

it.each([
  ['an old machine', machineKeys('m', { hostName: 'old' }), ['m']],
  ['an old machine that is down', { 'machines/m/record': record({}) }, ['m']],
  [
    'a machine that has gone back',
    { ...machineKeys('m', { hostName: 'm' }), 'machines/m/record': record({ clusterVersion: 3 }) },
    ['m'],
  ],
  ['an upgraded machine', { ...machineKeys('m', { clusterVersion: 3 }), 'machines/m/record': record({}) }, undefined],
  ['an upgraded machine that is down', { 'machines/m/record': record({ clusterVersion: 3 }) }, undefined],
  ['the original fleetd', machineKeys('m'), undefined],
  ['an old machine after the raise', { 'machines/m/record': record({}), 'engine/needed-version': '3' }, undefined],
])('with %s, a new feature waits for %j', (_, keys, machines) => {
  expect(findFeatureObstacle(viewOf(keys), ['backups'])?.machines).toEqual(machines)
})

describe('the API', () => {
  const oldKey = '/_coreos.com/fleet/machines/old/record'
  const withData = '[Service]\nExecStart=/bin/sleep 1\nStateDirectory=db\n[X-Fleet]\nSticky=yes\nMinReadySec=1\n'
  const revisionOf = (name: string, text: string) => ({
    groups: [{ name, text, targetState: 'launched', source: name } as const],
    sources: [],
  })
  const apply = async ({ client }: TestCluster, name: string, text: string) => {
    const revision = revisionOf(name, text)
    const { basedOn } = await client.planApplication('shop', { revision })
    return await client.commitApplication('shop', { revision, basedOn, mayPrune: true })
  }
  const start = ({ client }: TestCluster, name: string, ...lines: string[]) =>
    client.putUnitText(name, { text: sleepServiceText(...lines), targetState: 'launched' })
  const secrets = ['a', 'b'].map((name) => ({ name, base64: btoa('sesame-sesame') }))

  const uses: Readonly<Record<keyof typeof clusterFeatures, (cluster: TestCluster) => Promise<unknown>>> = {
    backups: (cluster) => apply(cluster, 'db.service', `${withData}Backup=daily\n`),
    hostPaths: (cluster) => apply(cluster, 'db.service', `${withData}CreateHostPath=/srv/db\n`),
    machineLabels: (cluster) => start(cluster, 'a.service', 'MachineLabel=role=edge'),
    maxPer: (cluster) => start(cluster, 'a@1.service', 'MaxPer=machine=1'),
    priorities: (cluster) => start(cluster, 'a.service', 'PlacementPriority=1'),
    recoverOnFailure: (cluster) => start(cluster, 'a.service', 'Recover=on-failure'),
    namedHealthChecks: (cluster) => start(cluster, 'a.service', 'Port=443', 'HealthCheck=https /'),
    dataSuccessors: (cluster) => apply(cluster, 'renamed.service', withData),
    secretBatches: ({ client }) => client.setSecrets('shop', { secrets }),
    registryLogins: ({ client }) => client.setSecret('shop', { name: 'registry-login.ghcr.io', base64: btoa('a:b') }),
    rollingReplacements: ({ client }) =>
      client.putUnitText('web.service', {
        text: '[Service]\nExecStart=/bin/sleep 2\n[X-Fleet]\nMaxUnavailable=1\n',
        targetState: 'launched',
      }),
    largeFiles: ({ client }) => client.putLargeFile('a'.repeat(64), { sizeBytes: 1, offset: 0 }, new Uint8Array()),
    globalRestarts: ({ client }) => client.requestStep('all.service', { kind: 'restart' }),
  }

  it('refuses each feature while a machine lacks it, and raises the version with the first use after that', async () => {
    await using cluster = await startCluster({ size: 1 })
    const { store, client, clock } = cluster
    const versions = async () => [await cluster.value('engine/needed-version'), await cluster.value('engine/version')]
    const skews = async () => (await client.listKnownMachines()).flatMap(({ versionSkew }) => versionSkew ?? [])
    await store.put(oldKey, record({}))
    await cluster.wait(client.createSecretKey({}))
    await apply(cluster, 'db.service', withData)
    await start(cluster, 'web.service', 'MaxUnavailable=1')
    await start(cluster, 'all.service', 'Global=true')
    await clock.advance(5000)
    const read = async () => (await store.range('/')).entries.filter(({ ttlSeconds }) => ttlSeconds === undefined)
    const before = await read()
    for (const [feature, use] of Object.entries(uses)) {
      const { title } = Object(clusterFeatures)[feature]
      await expect(cluster.wait(use(cluster)), feature).rejects.toThrow(`${title} needs a newer fleetd on old (down)`)
    }
    await expect(uses.machineLabels(cluster)).rejects.toThrow('counts as old until it is back: start it')
    expect(await read()).toEqual(before)
    expect(await skews()).toEqual(['behind'])

    await store.put(oldKey, record({ clusterVersion: engineVersion }))
    await client.requestStep('all.service', { kind: 'restart', isDryRun: true })
    const raiseOf = async (lines: string) =>
      (await client.planApplication('shop', { revision: revisionOf('db.service', withData + lines) })).versionRaise
    expect([await raiseOf(''), await raiseOf('Recover=on-failure\n')]).toEqual([
      undefined,
      { to: 3, features: [{ name: 'recoverOnFailure', title: 'Recover=on-failure' }] },
    ])
    await clock.advance(100)
    expect(await versions()).toEqual(['2', '2'])
    await uses.recoverOnFailure(cluster)
    await clock.advance(3000)
    expect([await versions(), cluster.runsOn('a.service')]).toEqual([['3', '3'], [0]])
    expect((await client.engine()).machineId).toBe(machineIdAt(0))
    expect(await raiseOf('Recover=on-failure\n')).toBeUndefined()

    await store.put(oldKey, record({}))
    expect(await skews()).toEqual(['too-old'])
  })
})

it('a machine keeps the cluster version in a file', async () => {
  await using cluster = await startCluster({ size: 1 })
  await cluster.clock.advance(100)
  expect(cluster.machine(0).versionText()).toBe('1\n')
  await cluster.put('a.service', sleepServiceText('Recover=on-failure'), 'inactive')
  await cluster.clock.advance(100)
  expect(cluster.machine(0).versionText()).toBe('3\n')
})

const entriesOf = (value: unknown) => new Map<string, unknown>(isJsonObject(value) ? Object.entries(value) : [])

/** The fields and the allowed words of a valibot schema. Facts are left out: an unknown one decodes as `unknown`. */
function itemsOf(schema: unknown, path: string): readonly string[] {
  const parts = entriesOf(schema)
  if (parts.get('type') === 'variant') return [path]
  if (parts.get('type') === 'picklist') return [parts.get('options')].flat().map((word) => `${path}=${word}`)
  const inner = [
    ...[...entriesOf(parts.get('entries'))].flatMap(([name, field]) => itemsOf(field, `${path}.${name}`)),
    ...['pipe', 'wrapped', 'item', 'value'].flatMap((part) => parts.get(part) ?? []).flatMap((of) => itemsOf(of, path)),
  ].filter((item) => item !== path)
  return inner.length === 0 ? [path] : inner
}

describe('whatever an older machine may meet', () => {
  const lines = readFileSync(new URL('cluster-version.txt', import.meta.url), 'utf8').match(/^[^#\n].*/gm) ?? []
  const classes = new Map(lines.map((line) => [line.split(' ')[0] ?? '', line.split(' ')[1] ?? '']))

  it('is classified in cluster-version.txt', () => {
    const items = [
      ...Object.keys(fleetSettingKeys).map((key) => `${key}=`),
      ...keyDeclarations.flatMap(([name, { codec }]) =>
        // The fields of a feature's own key need no class.
        Object.hasOwn(clusterFeatures, classes.get(name) ?? '') ? name : itemsOf(Object(codec).schema, name),
      ),
    ]
    expect([...new Set(items)].sort()).toEqual([...classes.keys()].sort())
    const known = ['known', 'harmless', ...Object.keys(clusterFeatures)]
    expect([...classes].filter(([, name]) => !known.includes(name))).toEqual([])
  })

  it('is listed in docs/upgrading.md if it is a feature, which this fleetd implements', () => {
    const page = readFileSync(new URL('../../../docs/upgrading.md', import.meta.url), 'utf8')
    const rows = Array.from(page.matchAll(/^\| (.+?) \| (\d+) \|/gm), ([, title, version]) => ({
      title,
      version: Number(version),
    }))
    expect(rows).toEqual(Object.values(clusterFeatures))
    expect(Math.max(...rows.map(({ version }) => version))).toBe(engineVersion)
  })
})
