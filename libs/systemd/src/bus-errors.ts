/** How D-Bus error names become our codes. */
import { SystemdError } from '@cluster/unit-manager'

/** Error names of the bus that say "nobody there", not "no". */
const unavailableErrors: ReadonlySet<string> = new Set([
  'org.freedesktop.DBus.Error.ServiceUnknown',
  'org.freedesktop.DBus.Error.NameHasNoOwner',
  // the bus says so when the other side goes away before it answers: systemd re-executes itself
  'org.freedesktop.DBus.Error.NoReply',
  'org.freedesktop.DBus.Error.Disconnected',
  'org.freedesktop.DBus.Error.NoServer',
  'org.freedesktop.systemd1.ShuttingDown',
])

const timeoutErrors: ReadonlySet<string> = new Set([
  'org.freedesktop.DBus.Error.Timeout',
  'org.freedesktop.DBus.Error.TimedOut',
])

const accessErrors: ReadonlySet<string> = new Set([
  'org.freedesktop.DBus.Error.AccessDenied',
  'org.freedesktop.DBus.Error.AuthFailed',
  'org.freedesktop.DBus.Error.InteractiveAuthorizationRequired',
])

/** systemd's answer for a unit it does not know, which is fine for everything that takes something away. */
export const noSuchUnit = 'org.freedesktop.systemd1.NoSuchUnit'

/**
 * The error for an error reply.
 *
 * @param what what was asked, such as `start of a.service`
 */
export function errorOfReply(what: string, { name, text }: { name: string; text: string }): SystemdError {
  if (unavailableErrors.has(name)) {
    return new SystemdError('systemd/unavailable', `${what}: systemd does not answer on the bus: ${text}`, {
      hint: 'check that systemd runs as init of this machine and that dbus.service is active',
    })
  }
  if (timeoutErrors.has(name)) {
    return new SystemdError('systemd/timeout', `${what}: ${text}`, { hint: 'see systemctl list-jobs for what it does' })
  }
  if (accessErrors.has(name)) {
    return new SystemdError('systemd/refused', `${what}: systemd does not let us: ${text}`, {
      hint: 'run as root, or allow this user in polkit to manage units and unit files',
    })
  }
  return new SystemdError('systemd/refused', `${what}: systemd refused: ${text}`, {
    hint: 'see systemctl status and journalctl -u of the unit on this machine',
  })
}

/** The refusal of a name that somebody has masked, in systemd's words. */
export const maskedError = (what: string, name: string, path: string): SystemdError =>
  new SystemdError('systemd/refused', `${what}: Unit ${name} is masked.`, {
    hint: `${path} does that; run "systemctl unmask ${name}" on the machine`,
  })
