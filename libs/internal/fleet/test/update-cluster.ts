/** Helpers for the tests of updates. They write texts as the leader does, because the API refuses `FileSet=`. */
import type { FileEntry } from '@cluster/rollout'
import { fileSetDirectory, sha256Hex } from '@cluster/rollout'
import { machineIdAt, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { loadableUnit } from '@cluster/unit-manager'
import { createKeyspace } from '../src/index.ts'
import { createRegistry } from '../src/registry/registry.ts'

export const keyspace = createKeyspace()

/** Launches the unit with this text, lets time pass, and returns the text's hash. */
export async function put(cluster: TestCluster, name: string, text: string, waitMs = 3000): Promise<string> {
  const content = { ...loadableUnit(text), name }
  await createRegistry(cluster.store, keyspace).api.replaceUnit(content, 'launched')
  await cluster.clock.advance(waitMs)
  return content.hash
}

export async function stateOf(cluster: TestCluster, unit: string, machine?: number) {
  const states = await cluster.wait(cluster.client.listStates())
  const state = states.find(
    ({ name, machineId }) => name === unit && (machine === undefined || machineId === machineIdAt(machine)),
  )
  if (state === undefined) throw new Error(`${unit} has no state`)
  return state
}

/** The starts, restarts and reloads of units on all machines. */
export const startsOf = (cluster: TestCluster): readonly string[] =>
  cluster.machines.flatMap(({ systemd }) =>
    systemd.calls().filter((call) => /^(?:start|restart|reload-unit) /.test(call)),
  )

/** Three machines, of which the first leads and sees the whole cluster. */
export async function startClusterWithView(agentView: 'auto' | 'slice'): Promise<TestCluster> {
  const cluster = await startCluster({ config: { agentView }, metadata: [{ n: '0' }, { n: '1' }, { n: '2' }] })
  await cluster.machine(0).stop()
  await cluster.machine(0).start({ agentView: 'auto' })
  await cluster.clock.advance(10_000)
  return cluster
}

export async function putBlob(cluster: TestCluster, text: string): Promise<string> {
  const bytes = Buffer.from(text)
  await cluster.store.put(keyspace.blob(sha256Hex(bytes)), bytes.toString('base64'))
  return sha256Hex(bytes)
}

/** Stores a file set with the one file `conf`, and returns its SHA-256. */
export async function putFileSet(cluster: TestCluster, content: string, path = 'conf'): Promise<string> {
  const files: readonly FileEntry[] = [{ path, sha256: await putBlob(cluster, content) }]
  return await putBlob(cluster, JSON.stringify({ files }))
}

export const serviceWithFiles = (fileSet: string, ...fleet: readonly string[]): string =>
  [
    '[Service]',
    `ExecStart=/bin/web ${fileSetDirectory(fileSet)}/conf`,
    `ExecReload=/bin/reload ${fileSetDirectory(fileSet)}/conf`,
    'Restart=always',
    '[X-Fleet]',
    `FileSet=${fileSet}`,
    ...fleet,
  ].join('\n')
