/** A D-Bus connection to systemd that reconnects automatically until it is closed. */

import { backoffMs, type Clock, type Logger } from '@cluster/prelude'
import { SystemdError } from '@cluster/unit-manager'
import { type BusConnection, type BusSignal, connectBus } from './bus.ts'
import {
  callManager,
  dbusArrayItems,
  type ManagerCall,
  managerInterface,
  managerPath,
  propertiesInterface,
  readProperty,
  systemdBusName,
} from './systemd-bus.ts'

export type SystemdClientOptions = {
  /** `unix:path=…` */
  readonly address: string
  readonly callTimeoutMs: number
  readonly clock: Clock
  readonly log: Logger
  /** Receives systemd's `PropertiesChanged` and `JobRemoved` signals. */
  readonly onSignal: (signal: BusSignal) => void
  /** Called when a daemon-reload has finished. */
  readonly onReloaded: () => void
  /** Called when the connection is lost, and after a reconnect. Signals may have been missed in the meantime. */
  readonly onConnectionChanged: () => void
}

export type SystemdClient = ReturnType<typeof createSystemdClient>

export const systemBusAddress = 'unix:path=/run/dbus/system_bus_socket'

const busName = 'org.freedesktop.DBus'
const busPath = '/org/freedesktop/DBus'

/** D-Bus match rules for the signals that we subscribe to. */
const matches: readonly string[] = [
  `type='signal',sender='${systemdBusName}',interface='${managerInterface}',member='JobRemoved'`,
  `type='signal',sender='${systemdBusName}',interface='${managerInterface}',member='Reloading'`,
  `type='signal',sender='${systemdBusName}',interface='${propertiesInterface}',member='PropertiesChanged',path_namespace='${managerPath}/unit'`,
  `type='signal',sender='${busName}',interface='${busName}',member='NameOwnerChanged',arg0='${systemdBusName}'`,
]

/** Creates a client that is not connected yet; call `open`. */
export function createSystemdClient(options: SystemdClientOptions) {
  const { address, callTimeoutMs, clock, log } = options
  const closing = new AbortController()
  let bus: BusConnection | undefined
  let folders: readonly string[] = []

  /** Connects, subscribes to signals and reads the load path. Only then is the connection made available to callers. */
  async function connect(): Promise<void> {
    const connection = await connectBus({
      address,
      clock,
      timeoutMs: callTimeoutMs,
      onSignal,
      onClosed: (reason) => onConnectionLost(connection, reason),
    })
    try {
      const what = 'subscription to changes'
      const addMatch = { what, destination: busName, path: busPath, interface: busName, member: 'AddMatch' }
      for (const rule of matches) await connection.call({ ...addMatch, signature: 's', body: [rule] })
      await callManager(connection, { what, member: 'Subscribe' })
      const unitPath = { what: 'folders of unit files', path: managerPath, from: managerInterface, key: 'UnitPath' }
      folders = dbusArrayItems(await readProperty(connection, unitPath)).filter((folder) => typeof folder === 'string')
      if (!connection.isOpen() || closing.signal.aborted) throw new SystemdError('systemd/unavailable', 'lost again')
    } catch (error) {
      connection.close()
      throw error
    }
    bus = connection
  }

  /** Starts reconnecting to D-Bus. Ignores a connection that `connect` is still setting up, which fails by itself. */
  function onConnectionLost(connection: BusConnection, reason: string): void {
    if (bus === undefined || bus !== connection) return
    bus = undefined
    connection.close()
    log.warn('connection to systemd lost', { reason })
    options.onConnectionChanged()
    void reconnect()
  }

  async function reconnect(): Promise<void> {
    for (let retry = 0; !closing.signal.aborted; retry++) {
      const waitMs = backoffMs({ initialMs: 50, maxMs: 2000 }, retry)
      await clock.sleep(waitMs, closing.signal)
      if (closing.signal.aborted) return
      try {
        await connect()
        log.info('connected to systemd again')
        return options.onConnectionChanged()
      } catch (error) {
        log.debug('no connection to systemd yet', { error })
      }
    }
  }

  function onSignal(signal: BusSignal): void {
    const { interface: from, member, body } = signal
    if (from === managerInterface && member === 'Reloading') {
      // The argument is true when the reload begins and false when it is done.
      if (body[0] === false) options.onReloaded()
    } else if (from === busName) {
      // systemd has a new bus connection after daemon-reexec. Reconnect to renew our subscription and unit references.
      if (body[2] !== '' && bus !== undefined) onConnectionLost(bus, 'systemd was executed anew')
    } else options.onSignal(signal)
  }

  /** @throws SystemdError `systemd/unavailable` while disconnected */
  function connection(): BusConnection {
    if (bus !== undefined) return bus
    const why = closing.signal.aborted ? 'this unit manager was closed' : 'the connection to systemd is lost'
    throw new SystemdError('systemd/unavailable', why, {
      hint: 'it is tried again by itself; see systemctl status dbus.service if this persists',
    })
  }

  return {
    /** @throws SystemdError `systemd/unavailable` when there is no bus or no systemd now */
    open: connect,
    isUp: (): boolean => bus !== undefined,
    connection,
    /** Calls a method of systemd's Manager interface. Throws `systemd/unavailable` while disconnected. */
    call: async (request: ManagerCall): Promise<readonly unknown[] | undefined> => callManager(connection(), request),
    /** systemd's unit load path (`UnitPath`), highest priority first. */
    folders: (): readonly string[] => folders,
    close(): void {
      closing.abort()
      bus?.close()
      bus = undefined
    },
  }
}
