/**
 * The leader keeps a record of each machine, so that a machine that is down keeps its name. The leader writes it, and
 * not the machine, because only the leader sees a machine vanish, and because agents then need no key without a TTL.
 */
import { createTrigger } from '@cluster/prelude/internal'
import type { ControllerContext } from '../../controller.ts'
import { forEachLimited } from '../../for-each-limited.ts'
import { runReconcileLoop } from '../../reconcile-loop.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { encodeMachineRecord, type MachineObject, type MachineRecord } from '../../registry/codec.ts'

const writesAtOnce = 8
const checkEveryMs = 60_000
/** Longer metadata is not recorded: an agent chooses it, and the record does not count toward the agent's quota. */
const metadataLengthMax = 4096

/** On the leader, keeps the machines' records up to date until the signal fires. An idle cluster causes no write. */
export function runMachineRecorder(context: ControllerContext, signal: AbortSignal): Promise<void> {
  const { observed, registry, here, events, clock, random } = context
  const trigger = createTrigger(clock)
  observed.onChange(({ keys, machines, resync }) => {
    if (resync || machines.size > 0 || keys.some(({ kind }) => kind === 'machine-record' || kind === 'engine-lease'))
      trigger.notify()
  })
  const round = async (): Promise<number> => {
    const view = observed.view()
    if (view?.lease?.machine !== here.machine) return checkEveryMs
    await forEachLimited(planMachineRecords(view, clock.nowMs()), writesAtOnce, async ([id, record]) => {
      // The precondition keeps a machine that an operator has just forgotten from coming back.
      const onlyIf = view.machines.has(id) ? undefined : ({ kind: 'present' } as const)
      await registry.engine.keys.machineRecord(id).put(record, { onlyIf, signal })
    })
    // Batch the changes of many machines, and let the watch deliver these writes.
    await clock.sleep(100, signal)
    return checkEveryMs
  }
  return runReconcileLoop({ trigger, round, onFailure: events.engineFailed, random }, signal)
}

/** The records that differ from the stored ones, by machine ID. */
function planMachineRecords({ machines, records }: ClusterView, nowMs: number) {
  const due: (readonly [string, MachineRecord])[] = []
  for (const machine of machines.values()) {
    const [stored, record] = [records.machineRecord.get(machine.id), toMachineRecord(machine)]
    if (stored === undefined || encodeMachineRecord(stored) !== encodeMachineRecord(record))
      due.push([machine.id, record])
  }
  for (const [id, stored] of records.machineRecord) {
    if (!machines.has(id) && stored.downSinceMs === undefined)
      due.push([id, { ...stored, downSinceMs: Math.floor(nowMs) }])
  }
  return due
}

const toMachineRecord = ({
  publicIp,
  metadata,
  version,
  hostName,
  isAgent,
  shutdown,
}: MachineObject): MachineRecord => ({
  publicIp,
  metadata: JSON.stringify(metadata).length > metadataLengthMax ? {} : metadata,
  version,
  hostName,
  isAgent,
  isShutDown: shutdown === undefined ? undefined : true,
})
