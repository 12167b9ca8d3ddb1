import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { type ControlPlane, startControlPlane } from '../src/kubernetes/control-plane.ts'
import { etcdCommand, type ServerProcess, startServer } from '../src/server-process.ts'
import { createHost } from './guide.ts'
import { allKeys, connect, restoreCluster, runProcedure } from './moving-store.ts'

const collections = ['/api/v1/namespaces/default/configmaps', '/api/v1/namespaces/default/secrets']

async function readVersions(plane: ControlPlane): Promise<readonly string[]> {
  const lists = await Promise.all(collections.map((path) => plane.send('GET', `${path}?labelSelector=ours`)))
  return lists
    .flatMap(({ body }) => body.items ?? [])
    .map(({ metadata }) => `${metadata.name} ${metadata.resourceVersion}`)
}

/** Every key with its `resourceVersion` and its lease. */
async function readKeys([member]: readonly ServerProcess[]) {
  const { kvs } = await connect({ clientUrl: member?.clientUrl ?? '' }).range({ ...allKeys, keysOnly: true })
  return kvs.map(({ key, modRevision, lease }) => ({ key: `${key}`, modRevision, lease }))
}

it('a Kubernetes control plane moves from etcd to three kvd and back, with its resource versions', {
  timeout: 900_000,
}, async () => {
  const host = await createHost()
  onTestFinished(() => host[Symbol.asyncDispose]())
  const etcd = await startServer({ command: etcdCommand, folder: join(host.folder, 'old') })
  onTestFinished(() => etcd.stop('SIGKILL'))
  let versions: readonly string[] = []

  /** Checks the objects of the earlier stores, adds some, and stops the control plane. */
  async function use(members: readonly ServerProcess[], name: string): Promise<void> {
    const urls = members.map(({ clientUrl }) => clientUrl)
    await using plane = await startControlPlane(urls, host.folder, { eventTtlSeconds: 3600 })
    expect(await readVersions(plane)).toEqual(versions)
    const metadata = { name, labels: { ours: 'true' } }
    for (const path of collections) expect((await plane.send('POST', path, { metadata })).status).toBe(201)
    const event = { metadata, involvedObject: { namespace: 'default' } }
    expect((await plane.send('POST', '/api/v1/namespaces/default/events', event)).status).toBe(201)
    versions = await readVersions(plane)
  }

  async function move(members: readonly ServerProcess[], from: string, to: 'kvd' | 'etcd') {
    // The API server's own lease has 15 s, and may end on either side.
    const lasting = async (store: readonly ServerProcess[]) =>
      (await readKeys(store)).filter(({ key }) => !key.startsWith('/registry/masterleases/'))
    const [before, SNAPSHOT] = [await lasting(members), join(host.folder, `${from}.db`)]
    expect(before.some(({ lease }) => lease !== 0n)).toBe(true)
    await runProcedure(host, `move-save-${from}`, { URL: members[0]?.clientUrl ?? '', SNAPSHOT })
    await Promise.all(members.map(({ stop }) => stop('SIGKILL')))
    const restored = await restoreCluster(host, to, SNAPSHOT)
    expect(await lasting(restored)).toEqual(before)
    return restored
  }

  await use([etcd], 'first')
  const kvds = await move([etcd], 'etcd', 'kvd')
  await use(kvds, 'second')
  await use(await move(kvds, 'kvd', 'etcd'), 'third')
  expect(versions).toHaveLength(6)
})
