/** Maps D-Bus error names to `SystemdError` codes. */
import { SystemdError } from '@cluster/unit-manager'

/**
 * Errors that mean systemd is unreachable, not that it rejected the request. The bus sends `NoReply` when the callee
 * disconnects before replying, as systemd does on daemon-reexec.
 */
const unavailableErrors =
  /^org\.freedesktop\.(?:DBus\.Error\.(?:ServiceUnknown|NameHasNoOwner|NoReply|Disconnected|NoServer)|systemd1\.ShuttingDown)$/
const timeoutErrors = /^org\.freedesktop\.DBus\.Error\.(?:Timeout|TimedOut)$/
const accessErrors = /^org\.freedesktop\.DBus\.Error\.(?:AccessDenied|AuthFailed|InteractiveAuthorizationRequired)$/

/** systemd's error for an unknown unit. Calls that stop or remove a unit ignore it. */
export const noSuchUnitErrorName = 'org.freedesktop.systemd1.NoSuchUnit'

/**
 * Converts a D-Bus error reply.
 *
 * @param what the operation, for the message: `start of a.service`
 */
export function fromDbusErrorReply(what: string, { name, text }: { name: string; text: string }): SystemdError {
  if (unavailableErrors.test(name)) {
    return new SystemdError('systemd/unavailable', `${what}: systemd does not answer on the bus: ${text}`, {
      hint: 'check that systemd runs as init of this machine and that dbus.service is active',
    })
  }
  if (timeoutErrors.test(name)) {
    return new SystemdError('systemd/timeout', `${what}: ${text}`, { hint: 'see systemctl list-jobs for what it does' })
  }
  if (accessErrors.test(name)) {
    return new SystemdError('systemd/refused', `${what}: systemd does not let us: ${text}`, {
      hint: 'run as root, or allow this user in polkit to manage units and unit files',
    })
  }
  return new SystemdError('systemd/refused', `${what}: systemd refused: ${text}`, {
    hint: 'see systemctl status and journalctl -u of the unit on this machine',
  })
}

/** The error for a masked unit name, worded like systemd's. */
export const unitMaskedError = (what: string, name: string, path: string): SystemdError =>
  new SystemdError('systemd/refused', `${what}: Unit ${name} is masked.`, {
    hint: `${path} does that; run "systemctl unmask ${name}" on the machine`,
  })
