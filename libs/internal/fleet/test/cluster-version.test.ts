/** A later release, with one feature of cluster version 2, beside machines of this one. The suite `upgrade` has packages. */
import { readFileSync } from 'node:fs'
import { machineIdAt, sleepServiceText, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { fleetSettingKeys } from '@cluster/unit-file/internal'
import { describe, expect, it, vi } from 'vitest'
import { type ClusterFeature, clusterFeatures } from '../src/registry/cluster-features.ts'
import { findFeatureObstacle } from '../src/registry/cluster-version.ts'
import { machineRecordCodec } from '../src/registry/codec.ts'
import { keyDeclarations } from '../src/registry/keys.ts'
import { isJsonObject } from '../src/registry/stored-value.ts'
import { viewOf } from './secret-views.ts'
import { machineKeys } from './view-keys.ts'

vi.mock('../src/registry/cluster-features.ts', () => {
  const isUsedBy: ClusterFeature['isUsedBy'] = (unit) => unit.some(({ section }) => section === 'X-Next')
  return { clusterFeatures: [{ name: 'next', title: '[X-Next]', version: 2, isUsedBy }] }
})

const record = (clusterVersion: number) =>
  machineRecordCodec.encode({ publicIp: '', metadata: {}, version: '0.1.0', hostName: 'old', clusterVersion })
const machine = (clusterVersion: number) => machineKeys('m', { clusterVersion })

it.each([
  ['an old machine', machine(1), ['m']],
  ['an old machine that is down', { 'machines/m/record': record(1) }, ['m']],
  ['a machine that has gone back', { ...machine(1), 'machines/m/record': record(2) }, ['m']],
  ['an upgraded machine', { ...machine(2), 'machines/m/record': record(1) }, undefined],
  ['an upgraded machine that is down', { 'machines/m/record': record(2) }, undefined],
  ['an old machine after the raise', { 'machines/m/record': record(1), 'engine/needed-version': '2' }, undefined],
])('with %s, a new feature waits for %j', (_, keys, machines) => {
  expect(findFeatureObstacle(viewOf(keys), clusterFeatures)?.machines).toEqual(machines)
})

const withFeature = `${sleepServiceText()}\n[X-Next]\nUse=yes\n`

describe('the API', () => {
  const oldKey = '/_coreos.com/fleet/machines/old/record'
  const revisionOf = (text: string) => ({
    groups: [{ name: 'a.service', text, targetState: 'launched', source: 'a.service' } as const],
    sources: [],
  })
  const uses: Readonly<Record<string, (cluster: TestCluster) => Promise<unknown>>> = {
    start: ({ client }) => client.putUnitText('a.service', { text: withFeature, targetState: 'launched' }),
    apply: ({ client }) => client.commitApplication('shop', { revision: revisionOf(withFeature), basedOn: 0 }),
  }

  it.each(Object.entries(uses))(
    'refuses a feature while a machine lacks it, and raises the version with the first %s after that',
    async (_, use) => {
      await using cluster = await startCluster({ size: 1 })
      const { store, client, clock } = cluster
      const versions = async () => [await cluster.value('engine/needed-version'), await cluster.value('engine/version')]
      const skews = async () => (await client.listKnownMachines()).flatMap(({ versionSkew }) => versionSkew ?? [])
      const read = async () => (await store.range('/')).entries.filter(({ ttlSeconds }) => ttlSeconds === undefined)
      const raiseOf = async (text: string) =>
        (await client.planApplication('shop', { revision: revisionOf(text) })).versionRaise
      await store.put(oldKey, record(1))
      await clock.advance(5000)
      const before = await read()
      await expect(cluster.wait(use(cluster))).rejects.toThrow('[X-Next] needs a newer fleetd on old (down)')
      expect(await read()).toEqual(before)
      expect(await skews()).toEqual(['behind'])

      await store.put(oldKey, record(2))
      expect(await raiseOf(sleepServiceText())).toBeUndefined()
      expect(await raiseOf(withFeature)).toEqual({ to: 2, features: [{ name: 'next', title: '[X-Next]' }] })
      await cluster.put('plain.service', sleepServiceText())
      await clock.advance(100)
      expect(await versions()).toEqual([undefined, '1'])

      await cluster.wait(use(cluster))
      await clock.advance(3000)
      expect([await versions(), cluster.runsOn('a.service')]).toEqual([['2', '2'], [0]])
      expect((await client.engine()).machineId).toBe(machineIdAt(0))
      expect(await raiseOf(withFeature)).toBeUndefined()

      await store.put(oldKey, record(1))
      expect(await skews()).toEqual(['too-old'])
    },
  )
})

it('members and agents keep the cluster version in a file, and learn at once that it is raised', async () => {
  await using cluster = await startCluster({ config: { isAgent: true } })
  await cluster.machine(0).stop()
  await cluster.machine(0).start({ isAgent: false })
  await cluster.clock.advance(10_000)
  const saved = () => cluster.machines.map(({ versionText }) => versionText())
  expect(saved()).toEqual(['1\n', '1\n', '1\n'])
  await cluster.put('a.service', withFeature, 'inactive')
  await cluster.clock.advance(100)
  expect(saved()).toEqual(['2\n', '2\n', '2\n'])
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

describe('whatever a machine of the last release may meet', async () => {
  const { clusterFeatures: shipped } = await vi.importActual<{ clusterFeatures: readonly ClusterFeature[] }>(
    '../src/registry/cluster-features.ts',
  )
  const lines = readFileSync(new URL('cluster-version.txt', import.meta.url), 'utf8').match(/^[^#\n].*/gm) ?? []
  const classes = new Map(lines.map((line) => [line.split(' ')[0] ?? '', line.split(' ')[1] ?? '']))

  it('is classified in cluster-version.txt', () => {
    const items = [
      ...Object.keys(fleetSettingKeys).map((key) => `${key}=`),
      ...keyDeclarations.flatMap(([name, { codec }]) => itemsOf(Object(codec).schema, name)),
    ]
    expect([...new Set(items)].sort()).toEqual([...classes.keys()].sort())
    const known = ['known', 'harmless', ...shipped.map(({ name }) => name)]
    expect([...classes].filter(([, name]) => !known.includes(name))).toEqual([])
  })

  it('is listed in docs/upgrading.md if it is a feature', () => {
    const page = readFileSync(new URL('../../../../docs/upgrading.md', import.meta.url), 'utf8')
    const rows = Array.from(page.matchAll(/^\| (.+?) \| (\d+) \|/gm), ([, title, version]) => [title, Number(version)])
    expect(rows).toEqual(shipped.map(({ title, version }) => [title, version]))
  })
})
