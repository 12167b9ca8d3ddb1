/**
 * A D-Bus connection on top of dbus-next: method calls with timeouts, signals, and a callback on disconnect. Programs are
 * bundled without its proxy objects and its introspection: see tools/config/tsup.program.config.ts.
 */

import { EventEmitter } from 'node:events'
import { type Clock, isClusterError, messageOf } from '@cluster/prelude'
import { SystemdError } from '@cluster/unit-manager'
import { DBusError, Message, MessageFlag, MessageType, sessionBus } from 'dbus-next'
import { fromDbusErrorReply } from './bus-errors.ts'

export type BusCall = {
  /** Describes the operation in error messages: `start of a.service`. */
  readonly what: string
  readonly destination: string
  readonly path: string
  readonly interface: string
  readonly member: string
  readonly signature?: string
  readonly body?: readonly unknown[] | undefined
  /** Defaults to the connection's timeout. */
  readonly timeoutMs?: number | undefined
  /** D-Bus error names for which the call returns undefined instead of throwing. */
  readonly ignoredErrors?: readonly string[] | undefined
}

export type BusSignal = {
  readonly path: string
  readonly interface: string
  readonly member: string
  readonly body: readonly unknown[]
}

export type BusConnection = {
  /**
   * The body of the reply; undefined for one of `ignoredErrors`.
   *
   * @throws SystemdError `systemd/unavailable`, `systemd/timeout`, `systemd/refused`
   */
  readonly call: (call: BusCall) => Promise<readonly unknown[] | undefined>
  readonly isOpen: () => boolean
  /** Ends the connection; calls in flight fail with `systemd/unavailable`. `onClosed` is not called. */
  readonly close: () => void
}

export type BusOptions = {
  /** `unix:path=…`; several may be given with `;` between them. */
  readonly address: string
  readonly clock: Clock
  /** The timeout for connecting, and the default for calls. */
  readonly timeoutMs: number
  readonly onSignal: (signal: BusSignal) => void
  /** Called once if the connection is lost, but not after `close()`. */
  readonly onClosed: (reason: string) => void
}

/** Stays below the system bus's limit of 128 pending calls (max_replies_per_connection in system.conf). */
const callsInFlightMax = 64

/**
 * Connects to the bus and completes the `Hello` handshake.
 *
 * @throws SystemdError `systemd/unavailable`
 */
export async function connectBus(options: BusOptions): Promise<BusConnection> {
  const { address, clock, timeoutMs, onSignal, onClosed } = options
  // The reject functions of calls in flight, so that a disconnect fails them all.
  const pending = new Set<(error: SystemdError) => void>()
  let state: 'connecting' | 'open' | 'closed' = 'connecting'

  let bus: ReturnType<typeof sessionBus>
  try {
    // `unix:socket=` makes dbus-next use node:net; for `unix:path=` it would load an optional native addon.
    bus = sessionBus({ busAddress: address.replaceAll(/\bunix:path=/g, 'unix:socket=') })
  } catch (cause) {
    throw noBus(address, cause)
  }

  function close(error: SystemdError): void {
    state = 'closed'
    for (const reject of pending) reject(error)
    pending.clear()
    bus.disconnect()
  }

  function hungUp(reason: string, cause?: unknown): void {
    if (state === 'closed') return
    const wasOpen = state === 'open'
    close(wasOpen ? lostBus(address, reason, cause) : noBus(address, cause ?? new Error(reason)))
    if (wasOpen) onClosed(reason)
  }

  /** Settles like `work`, but rejects on timeout or when the connection closes. */
  function withTimeout<T>(work: Promise<T>, ms: number, late: () => SystemdError): Promise<T> {
    return new Promise((resolve, reject) => {
      const done = new AbortController()
      const settle = (act: () => void): void => {
        pending.delete(fail)
        done.abort()
        act()
      }
      const fail = (error: unknown): void => settle(() => reject(error))
      pending.add(fail)
      work.then((value) => settle(() => resolve(value)), fail)
      clock.sleep(ms, done.signal).then(() => {
        if (!done.signal.aborted) fail(late())
      }, fail)
    })
  }

  bus.on('error', (error: unknown) => hungUp(messageOf(error), error))
  // dbus-next emits no event when the peer closes the socket, so listen on its internal connection.
  const inner: unknown = Reflect.get(bus, '_connection')
  if (inner instanceof EventEmitter) inner.on('end', () => hungUp('the bus hung up'))
  bus.on('message', (message: Message) => {
    if (state === 'open' && message.type === MessageType.SIGNAL) onSignal(message)
  })

  try {
    const hello = new Promise<void>((resolve) => bus.on('connect', resolve))
    await withTimeout(hello, timeoutMs, () => noBus(address, new Error(`no hello within ${timeoutMs} ms`)))
  } catch (error) {
    close(lostBus(address, 'never connected'))
    throw error
  }
  state = 'open'

  let inFlight = 0
  const waiting: (() => void)[] = []

  async function call(request: BusCall): Promise<readonly unknown[] | undefined> {
    if (inFlight < callsInFlightMax) inFlight += 1
    else await new Promise<void>((resolve) => waiting.push(resolve))
    try {
      return await callNow(request)
    } finally {
      const next = waiting.shift()
      if (next === undefined) inFlight -= 1
      else next()
    }
  }

  async function callNow(request: BusCall): Promise<readonly unknown[] | undefined> {
    const { what, body, ignoredErrors, timeoutMs: callTimeoutMs = timeoutMs, ...target } = request
    if (state !== 'open') throw lostBus(address, 'not connected')
    const message = new Message({
      ...target,
      // Disable D-Bus service activation: while systemd is off the bus, the call should fail at once.
      flags: MessageFlag.NO_AUTO_START,
      ...(body !== undefined && { body: [...body] }),
    })
    try {
      const reply = await withTimeout(bus.call(message), callTimeoutMs, () => noAnswer(what, callTimeoutMs))
      return reply?.body ?? []
    } catch (error) {
      if (isClusterError(error)) throw error
      if (!(error instanceof DBusError)) {
        throw new SystemdError('systemd/unavailable', `${what}: the call cannot be sent`, { cause: error })
      }
      if (ignoredErrors?.includes(error.type) === true) return undefined
      throw fromDbusErrorReply(what, { name: error.type, text: error.text })
    }
  }

  return {
    call,
    isOpen: () => state === 'open',
    close: () => {
      if (state !== 'closed') close(lostBus(address, 'closed by us'))
    },
  }
}

const noAnswer = (what: string, timeoutMs: number): SystemdError =>
  new SystemdError('systemd/timeout', `${what}: no answer from systemd within ${timeoutMs} ms`, {
    hint: 'see systemctl list-jobs and the load of this machine',
  })

const noBus = (address: string, cause: unknown): SystemdError =>
  new SystemdError('systemd/unavailable', `no D-Bus at ${address}`, {
    hint: 'this needs a machine with systemd as its init and dbus.service active',
    cause,
  })

const lostBus = (address: string, reason: string, cause?: unknown): SystemdError =>
  new SystemdError('systemd/unavailable', `the connection to D-Bus at ${address} is lost: ${reason}`, {
    hint: 'it is tried again by itself; see systemctl status dbus.service if this persists',
    cause,
  })
