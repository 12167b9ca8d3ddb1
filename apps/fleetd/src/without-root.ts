/** The remedy for a fleetd that was started without root and with its default paths. */
import { DaemonError } from '@cluster/daemon'
import { errnoOf } from '@cluster/prelude'

/** The default paths of fleetd: its units, its socket and its state. */
const defaultPath = /^\/(run|var\/lib)\/fleet(\.sock$|\/|$)/

/**
 * Replaces an error that says that this user may not use one of the default paths. Such an error names one option, but
 * the start would then fail at the next path, so the new hint has the whole command. Other errors are returned unchanged.
 *
 * @param program the path by which this program was started
 */
export function explainMissingRoot(error: unknown, program: string, uid: number | undefined): unknown {
  if (uid === 0 || !isDefaultPathDenied(error)) return error
  const flags =
    '--unit-manager=process --process-dir=$d/process --state-dir=$d/state --store-dir=$d/store --listen=unix://$d/fleet.sock --drain-on-stop'
  return new DaemonError('daemon/needs-root', 'the default paths of fleetd need root', {
    hint:
      'run it as root. To try it without root, run "npm start -w apps/fleetd" in a clone, or:\n' +
      `  d=$(mktemp -d) && '${program.replaceAll("'", "'\\''")}' ${flags}`,
    cause: error,
  })
}

function isDefaultPathDenied(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  // Node names the file in `path`, and the socket in `address`.
  const path: unknown = Reflect.get(error, 'path') ?? Reflect.get(error, 'address')
  const isDenied = errnoOf(error) === 'EACCES' || errnoOf(error) === 'EROFS'
  return (isDenied && typeof path === 'string' && defaultPath.test(path)) || isDefaultPathDenied(error.cause)
}
