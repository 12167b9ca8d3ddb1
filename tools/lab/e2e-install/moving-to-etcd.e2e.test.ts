/** The blocks of docs/store.md, while PostgreSQL takes inserts and a web service takes requests. */
import { setTimeout as delay } from 'node:timers/promises'
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { attempt, openDataCluster, untilSucceeds, writeFiles } from './data-lab.ts'
import { type GuideLab, lastLine, startEtcd } from './guide.ts'
import { askScript, block, exampleFiles } from './postgres-lab.ts'

const guide = readMarkedBlocks('store.md')
const [followers, workers] = [
  ['m2', 'm3'],
  ['m2', 'm3', 'm4'],
]
let cluster: GuideLab
/** Longer than the package's `agent_ttl`. */
const fencingMs = 10_000
let etcdFlags = ''
let invocations = ''
const sh = (script: string, machine = 'm1'): Promise<string> => cluster.sh(machine, `exec 2>&1; cd /home\n${script}`)
const typed = (mark: string): string =>
  guide.get(mark)?.replace(/(cluster migrate)(?! --finish)/, '$1 --yes') ?? 'false'

const files = {
  ...exampleFiles('examples/postgres'),
  'restic.env': 'RESTIC_REPOSITORY=sftp:172.30.0.11:/home/restic/postgres\nRESTIC_PASSWORD=secret',
  'web/web@.service': `[Service]
ExecStart=/usr/bin/busybox httpd -f -p 8080 -h /etc
[X-Fleet]
Replicas=2
Conflicts=web@*
Port=8080
MinReadySec=1`,
  'web/single@.service': `[Service]
ExecStart=/bin/sleep infinity
[X-Fleet]
Replicas=3
Conflicts=single@*
AtMostOne=true
MinReadySec=1`,
  ask: askScript,
  /** Each request adds a line to the witness. The name of the web service resolves on each request. */
  load: `while sleep 0.1; do
  echo 'insert into rows default values;' | sh /home/ask 5432 && curl -sSfm 10 -o /dev/null http://web.cluster.internal:8080/passwd &&
    echo served || echo failed
done >> /home/witness 2>&1`,
}

const readInvocations = async (): Promise<string> => {
  const show = "systemctl show --property Id,InvocationID db.service 'web@*' 'single@*'"
  return (await Promise.all(workers.map((machine) => sh(show, machine)))).join('')
}

async function expectUndisturbed(): Promise<void> {
  await untilSucceeds(cluster, 'm1', "(fleetctl status || true) | grep '4 machines; node. places units'")
  const witness = async () => (await sh('cat witness')).trim().split('\n')
  const before = (await witness()).length
  const lines = await until(witness, { what: 'more requests', is: ({ length }) => length > before + 5 })
  expect(lines.filter((line) => line !== 'served')).toEqual([])
  expect(await readInvocations()).toBe(invocations)
  // An agent serves a stream, and takes an order.
  await sh(`fleetctl exec db -- true; fleetctl machine label node4 moved=$RANDOM`)
}

beforeAll(async () => {
  cluster = await openDataCluster(['postgresql', 'busybox'], 'podman', { members: 3, agents: 1 })
  await writeFiles(cluster, 'm1', files)
  await sh(`${block('db:prepare')}\n${block('db:apply')}\nfleetctl apply --yes web/`)
  await untilSucceeds(cluster, 'm1', "echo 'create table rows (id serial)' | sh /home/ask 5432")
  await untilSucceeds(cluster, 'm1', 'curl -sf http://web.cluster.internal:8080/passwd')
  await sh('touch witness; systemd-run --unit load sh /home/load')
  etcdFlags = await startEtcd(cluster)
  invocations = await readInvocations()
}, 900_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())
beforeEach(({ onTestFailed }) =>
  onTestFailed(async () => {
    console.error((await attempt(cluster, 'fleetctl status')).output)
    for (const machine of ['m1', ...workers])
      console.error((await attempt(cluster, "journalctl -u fleetd -u 'single@*' -n 30", machine)).output)
  }),
)

it.each([
  ['to etcd', 'migrate:to-etcd', true],
  ['back', 'migrate:to-members', undefined],
])('the store moves %s without a restart of a unit or a lost request', async (_, mark, isExternal) => {
  await sh(`cd; ${typed(mark).replace(/--etcd .*/s, etcdFlags)}`)
  for (const follower of followers) {
    expect((await attempt(cluster, 'fleetctl cordon node4', follower)).output).toContain('moved to another store')
    expect((await attempt(cluster, typed('migrate:finish'))).output).toContain('do not use this store yet')
    await sh(lastLine(await sh('fleetctl token create --store')), follower)
    // A machine whose store has lost its quorum would stop its units with AtMostOne=true meanwhile.
    if (isExternal && follower === 'm2') await delay(fencingMs)
  }
  await untilSucceeds(cluster, 'm1', typed('migrate:finish'))
  expect(JSON.parse(lastLine(await sh("fleetctl store --output json | tr -d '\\n'"))).isExternal).toBe(isExternal)
  await expectUndisturbed()
})
