/** A little of each library that promises to run in a browser; runs in one, and in Node to be compared. */

import { decideAccess } from '@cluster/auth'
import { etcdV2Rules, userToPrincipal } from '@cluster/auth/internal'
import { createFetchFleetClient } from '@cluster/fleet-api'
import { predict, toClusterMirror, toFleetSnapshot } from '@cluster/fleet-ops/internal'
import { createStore } from '@cluster/kv-store'
import { byteStringOf, decodeUtf8ByteString } from '@cluster/prelude'
import { firstSnapshot, Raft } from '@cluster/raft'
import { explain, planCluster, unitFromText } from '@cluster/scheduler'
import { createManualClock, createModelKv, createTestCluster } from '@cluster/testing/internal'
import { parseUnitFile, renderUnitFile } from '@cluster/unit-file'
import { decodeBytes, hashOptions, readOptions } from '@cluster/unit-file/internal'

const web = '[Service]\nExecStart=/usr/bin/web\n[X-Fleet]\nConflicts=web@*.service\n'

/** What the libraries answered, as JSON can hold it. */
export async function program() {
  const options = readOptions(web)
  const units = ['web@1.service', 'web@2.service', 'web@3.service'].map((name) => unitFromText(name, web))
  const state = { machines: ['m1', 'm2'].map((id) => ({ id, metadata: {} })), units }
  const picture = toFleetSnapshot(
    [{ name: 'a.service', options: [], targetState: 'launched', machineId: 'm1' }],
    state.machines.map((machine) => ({ ...machine, primaryIp: '' })),
  )
  const loss = predict(toClusterMirror(picture), { lost: ['m1'] })
  const fleet = createFetchFleetClient({ fetch: async () => new Response('{"machines":[{"id":"m1"}]}') })
  const kv = createModelKv({ clock: createManualClock() })
  const put = await kv.put('/greeting', 'hello', {})
  const store = createStore()
  const command = {
    kind: 'set',
    path: '/1/greeting',
    value: byteStringOf('grüezi'),
    isDirectory: false,
    deadlineMs: undefined,
    isRefresh: false,
  } as const
  const applied = store.apply(command, { index: 1, timeMs: 0 })
  const rules = etcdV2Rules(() => ({ name: 'web', permissions: { read: ['/a/*'], write: [] } }))
  const ann = userToPrincipal({ name: 'ann', passwordHash: '', roles: ['web'] })
  const raft = new Raft({ id: 'a', random: { next: () => 0 }, snapshot: firstSnapshot(['a']) })
  const committed: number[] = []
  raft.tick()
  for (let ready = raft.ready(); ready !== undefined; ready = raft.ready()) {
    raft.advance(ready)
    if (ready.committed.some(({ kind }) => kind === 'empty')) raft.propose(new Uint8Array([5]))
    for (const { kind, data } of ready.committed) if (kind === 'command') committed.push(...data)
  }
  return {
    rendered: renderUnitFile(parseUnitFile(new TextEncoder().encode(web))) === web,
    undecoded: decodeBytes(new Uint8Array([0x61, 0xff])).codePointAt(1),
    hash: options.ok ? hashOptions(options.value) : options.error.message,
    placement: Object.fromEntries(planCluster(state).placement),
    why: explain(state, 'web@3.service').lines,
    moves: loss.moves,
    machines: await fleet.listMachines(),
    put: put.ok,
    stored: [applied.kind, decodeUtf8ByteString(store.valueOf('/1/greeting') ?? '')],
    decision: decideAccess(ann, { kind: 'key', key: '/a/b', isWrite: false, isRecursive: false }, rules).kind,
    committed,
    failover: await failover(),
  }
}

/** The machines that run a unit before and after the first of them loses its power. */
async function failover() {
  const cluster = await createTestCluster({ machines: 3 })
  const options = [{ section: 'Service', name: 'ExecStart', value: '/usr/bin/web' }]
  await cluster.client.putUnit('web.service', { options, targetState: 'launched' })
  await cluster.settle()
  const before = cluster.runsOn('web.service')
  await cluster.powerOff(0)
  await cluster.settle()
  return [before, cluster.runsOn('web.service')]
}
