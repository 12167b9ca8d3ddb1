/** The write with which a client makes the members of the store flush their disks. */
import { createKeyspace } from '@cluster/fleet'
import type { Kv } from '@cluster/kv'

/** Deletes a key that never exists, which the store logs all the same. Resolves to whether the store has answered. */
export const writeProbe = (kv: Pick<Kv, 'delete'>, prefix: string): Promise<boolean> =>
  kv.delete(`${createKeyspace(prefix).prefix}/-`).then(
    () => true,
    () => false,
  )
