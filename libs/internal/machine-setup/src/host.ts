/** The computer that is set up, and the operator at it. */
import type { Clock } from '@cluster/prelude'
import type { Notice } from './outcome.ts'

/** What the procedures need from their caller. */
export type SetupHost = {
  /** The path of fleet.conf. With another one than the package's, the operator starts and stops fleetd. */
  readonly configFile: string
  /** Where the certificates and the store go, unless fleet.conf names other places. */
  readonly stateDirectory: string
  /** The ID that fleetd uses. `given` overrides `machine_id` in fleet.conf, which overrides `own`. */
  readonly machineId: { readonly given?: string | undefined; readonly own: string | undefined }
  /** The first of a member's three ports. Default: that of `store_listen`, or else 2379. */
  readonly port?: number | undefined
  /** The limit of each wait for fleetd or for the members. Default: none. */
  readonly timeoutMs?: number | undefined
  /** A prefix for the paths of systemd and of the package, for tests. */
  readonly root?: string | undefined
  readonly clock: Clock
  readonly signal: AbortSignal
  /** Runs a program, and returns its exit code; undefined if it is not installed. */
  readonly runProgram: (argv: readonly [string, ...string[]], signal: AbortSignal) => Promise<number | undefined>
  /** Gets a secret from the operator. It is called only when nothing that is known so far refuses the procedure. */
  readonly askSecret: (secret: 'token' | 'backup-key' | 'etcd-password') => Promise<string>
  /** Receives what happens while a procedure runs. */
  readonly notify: (notice: Notice) => void
}
