/** Everything that a member does for the CA, over one store: the operations, the reconcile loop, and backups. */
import { type AuthorityLoopOptions, runAuthorityLoop } from './authority-loop.ts'
import { encodeBackup, type StoreContent } from './backup.ts'
import { type BackupScheduleOptions, createBackupSchedule } from './backup-schedule.ts'
import { type ClusterAuthority, createClusterAuthority } from './cluster-authority.ts'
import { finishRestore } from './founding.ts'
import { readMachineKey } from './machine-trust.ts'
import { createTrustTables } from './records.ts'

/** The options of `openTrustMember`: those of the CA, and the source and the schedule of backups. */
export type TrustMemberOptions = Omit<AuthorityLoopOptions, 'machineKey'> & {
  readonly hostName: string
  readonly programVersion: string
  /** The content of the store, with every write that was acknowledged before the call. */
  readonly dumpStore: () => Promise<StoreContent>
  readonly backups: Pick<BackupScheduleOptions, 'directory' | 'intervalMs' | 'keep'>
}

/** The CA and the backups on one member, from `openTrustMember`. */
export type TrustMember = {
  readonly authority: ClusterAuthority
  /** The content of a backup file, encrypted. It is made while it is read; read it once. */
  readonly createBackup: () => Promise<AsyncIterable<Uint8Array>>
  /** Writes a backup beside the scheduled ones, and returns its path. */
  readonly saveBackup: () => Promise<string>
  /** Runs the CA's loop and the backup schedule until the signal fires. */
  readonly run: (signal: AbortSignal) => Promise<void>
}

/**
 * Opens the CA on a member. Call it before the machine registers: after a restore, it first removes what the machine's
 * predecessor left in the store.
 *
 * @throws KvError only at the first start after a restore
 */
export async function openTrustMember(given: TrustMemberOptions, signal: AbortSignal): Promise<TrustMember> {
  const { machine, storage, programVersion, dumpStore, clock } = given
  const options = { ...given, machineKey: await readMachineKey(storage) }
  const tables = createTrustTables(options)
  await finishRestore({ ...options, nowMs: clock.nowMs() }, signal)
  const authority = createClusterAuthority(options)

  const createBackup = async (): Promise<AsyncIterable<Uint8Array>> => {
    const [keyring, revocationLists] = [await authority.keyring(), await authority.revocationLists()]
    const records = await tables.machines.list(signal)
    const others = [...records].flatMap(([id, { current }]) =>
      current?.role === 'member' && id !== machine
        ? [{ machine: id, hostName: current.hostName, address: current.address }]
        : [],
    )
    const members = [{ machine, hostName: given.hostName, address: records.get(machine)?.current?.address }, ...others]
    const facts = { createdAtMs: clock.nowMs(), programVersion, members, caHistory: await authority.caHistory() }
    return encodeBackup({ ...facts, keyring, revocationLists, store: await dumpStore() })
  }
  const schedule = createBackupSchedule({ ...options, ...given.backups, create: createBackup })
  return {
    authority,
    createBackup,
    saveBackup: schedule.backUp,
    async run(signal) {
      await Promise.all([runAuthorityLoop(options, signal), schedule.run(signal)])
    },
  }
}
