/**
 * The `UnitManager` that talks to systemd over D-Bus, with raw messages and no introspection. This file issues the
 * requests; unit-watch.ts tracks the state of the units.
 *
 * @see org.freedesktop.systemd1(5); docs/rules/fleet.md §6.3 (Load, Start, Stop, Unload), traps 11, 15 and 47
 */
import { realpath } from 'node:fs/promises'
import { resolve } from 'node:path'
import { type Clock, type Logger, silentLogger } from '@cluster/prelude'
import { systemClock } from '@cluster/prelude/system'
import { atMostOneOfText } from '@cluster/unit-file'
import {
  createChangeHub,
  type JobKind,
  type JournalEntry,
  type LoadableUnit,
  logTailOf,
  nameTaken,
  openUnitDirectory,
  SystemdError,
  type UnitManager,
  type UnitRuntime,
} from '@cluster/unit-manager'
import { noSuchUnit } from './bus-errors.ts'
import { createFencingGuards, withFencingGuard } from './fencing.ts'
import { isImplicitSlice } from './host-unit-files.ts'
import { installAliases, installSection } from './install-section.ts'
import { readJournal } from './journal.ts'
import { createNameConflicts } from './name-conflicts.ts'
import { createImagePuller } from './pull-images.ts'
import { stopAndWait } from './stop-and-wait.ts'
import { createSystemdClient } from './systemd-client.ts'
import { createUnitLinks } from './unit-links.ts'
import { createUnitWatch } from './unit-watch.ts'

export type DbusUnitManagerOptions = {
  /** `unix:path=…`; default is the system bus. */
  readonly busAddress?: string | undefined
  /** Where unit files are kept. Default `/run/fleet/units`, as fleet does. */
  readonly unitsDirectory?: string | undefined
  /** Default: nothing is logged. */
  readonly log?: Logger | undefined
  readonly clock?: Clock | undefined
  /** How long `unload` waits for a unit to end. Default 100 s: more than systemd's own default of 90 s. */
  readonly stopTimeoutMs?: number | undefined
  /** The timeout of one D-Bus call. Default 25 s; a daemon-reload gets four times as long. */
  readonly callTimeoutMs?: number | undefined
}

/**
 * Connects to systemd and opens the unit directory. If the connection is lost later, the manager reconnects in the
 * background, and calls fail with `systemd/unavailable` in the meantime.
 *
 * @throws SystemdError `systemd/unavailable` without bus or systemd, `systemd/directory`
 */
export async function openDbusUnitManager({
  busAddress = 'unix:path=/run/dbus/system_bus_socket',
  unitsDirectory = '/run/fleet/units',
  log = silentLogger,
  clock = systemClock,
  stopTimeoutMs = 100_000,
  callTimeoutMs = 25_000,
}: DbusUnitManagerOptions = {}): Promise<UnitManager> {
  const directory = await openUnitDirectory(unitsDirectory, log)
  const guards = createFencingGuards(resolve(unitsDirectory, '..', 'permits'), clock)
  for (const { name, atMostOne } of await directory.list()) guards.define(name, atMostOne)
  const hub = createChangeHub()
  const pullImages = createImagePuller(log)
  /** Units that were written by `load` and have not been through a `reload` yet. */
  const unread = new Set<string>()
  /**
   * Whether a daemon-reload is needed. systemd reads a unit that it does not know yet on first use, so new units skip
   * the reload, which rereads all units, runs all generators and dominates the time of a start.
   */
  let isStale = true
  const announceAll = async (): Promise<void> => hub.announce((await directory.list()).map(({ name }) => name))
  const systemd = createSystemdClient({
    address: busAddress,
    callTimeoutMs,
    clock,
    log,
    onSignal: (signal) => watch.onSignal(signal),
    onReloaded: () =>
      void watch
        .reread()
        .catch((error: unknown) => log.debug('units cannot be read after a reload of systemd', { error })),
    onReconnected: () =>
      void announceAll().catch((error: unknown) => log.warn('unit directory cannot be read', { error })),
  })
  const { call, connection } = systemd
  const { ownerOf, requireFree } = createNameConflicts(await realpath(unitsDirectory), systemd)
  const { enable, disable } = createUnitLinks(systemd)
  const watch = createUnitWatch({
    connection,
    ownerOf,
    // While disconnected, skip this: all units are announced after the reconnect.
    announce: (name) => {
      if (systemd.isUp()) hub.announce([name])
    },
    onFailure: (unit, error) => log.debug('state of a unit cannot be read', { unit, error }),
  })

  async function list(): Promise<ReadonlyMap<string, UnitRuntime>> {
    connection()
    const files = await directory.list()
    await watch.add(files.flatMap(({ name }) => (unread.has(name) ? [] : [name])))
    await watch.settled()
    connection()
    return new Map(
      files.map(({ name, hash, problem }) => {
        const seen = watch.runtimeOf(name) ?? { loadState: 'loaded', activeState: 'inactive', subState: 'dead' }
        const atMostOne = guards.stateOf(name)
        return [name, { ...seen, hash, ...(atMostOne && { atMostOne }), ...(problem !== undefined && { problem }) }]
      }),
    )
  }

  async function load(name: string, unit: LoadableUnit): Promise<void> {
    const path = directory.pathOf(name)
    connection()
    const before = await directory.read(name)
    const seen = watch.runtimeOf(name)
    if (seen?.takenBy !== undefined) throw nameTaken(name, seen.takenBy)
    const isNew = before === undefined && seen === undefined
    // The symlinks of an [Install] section change the dependencies of units that systemd has already loaded.
    if (!isNew || installSection(unit.text) !== '' || (await isKnown(name))) isStale = true
    if (isNew) await requireFree(name, name)
    for (const alias of installAliases(name, unit.text)) if (alias !== name) await requireFree(alias, name)
    await write(name, unit.text)
    if (seen === undefined) unread.add(name)
    try {
      // Remove the symlinks of the old [Install] section; `enable` recreates those that are still wanted.
      if (before !== undefined && installSection(before) !== installSection(unit.text)) await disable(name)
      await enable(name, path, unit.text)
    } catch (error) {
      // Rolling back needs a connection. Without one, the agent's next reconciliation loads or unloads the file.
      if (systemd.isUp()) await rollBack(name, path, before)
      throw error
    }
    pullImages(unit.text)
    hub.announce([name])
  }

  /** Writes a unit file, bound to a fencing guard if it has `AtMostOne=true`. */
  async function write(name: string, text: string): Promise<void> {
    const rules = atMostOneOfText(name, text)
    if (rules !== undefined) {
      const template = guards.install()
      await enable(template.name, template.path, '')
      isStale = true
    }
    await directory.write(name, rules === undefined ? text : withFencingGuard(name, text))
    guards.define(name, rules)
  }

  /** Whether systemd has the unit in memory, even if only as another unit's dependency. */
  const isKnown = async (name: string): Promise<boolean> => {
    const found = await call({
      what: `looking for ${name}`,
      member: 'GetUnit',
      signature: 's',
      body: [name],
      ignoredErrors: [noSuchUnit],
    })
    return found !== undefined
  }

  /** Restores the previous file and symlinks after a failed load. */
  async function rollBack(name: string, path: string, before: string | undefined): Promise<void> {
    if (before === undefined) return forget(name)
    await disable(name)
    await write(name, before)
    await enable(name, path, before)
  }

  /**
   * Disables the unit and removes its file. If systemd refuses to disable it, the file is still removed before the
   * error is thrown.
   */
  async function forget(name: string): Promise<void> {
    isStale = true
    const disabled = await attempt(() => disable(name))
    if (disabled instanceof SystemdError && disabled.code !== 'systemd/refused') throw disabled
    await directory.remove(name)
    guards.define(name, undefined)
    unread.delete(name)
    await watch.remove(name)
    hub.announce([name])
    if (disabled instanceof Error) throw disabled
  }

  async function unload(name: string): Promise<void> {
    directory.pathOf(name)
    connection()
    if (!(await directory.has(name))) return
    if (!unread.has(name)) {
      await watch.add([name])
      // A slice is not stopped, because that would stop the unrelated units in it. They continue without its settings.
      if (watch.conflictingFileOf(name) === undefined && !isImplicitSlice(name)) {
        await stopAndWait(name, {
          requestStop: () => queue(name, 'stop'),
          watch,
          hub,
          timeoutMs: stopTimeoutMs,
          clock,
          requireConnection: connection,
        })
        // Reset before removing the file: systemd keeps a failed unit in memory even without a file.
        await resetFailed(name)
      }
    }
    await forget(name)
  }

  const resetFailed = (name: string): Promise<unknown> =>
    call({
      what: `resetting ${name}`,
      member: 'ResetFailedUnit',
      signature: 's',
      body: [name],
      ignoredErrors: [noSuchUnit],
    })

  const members = { start: 'StartUnit', stop: 'StopUnit', restart: 'RestartUnit' } as const

  async function queue(name: string, kind: JobKind): Promise<void> {
    const reply = await call({
      what: `${kind} of ${name}`,
      member: members[kind],
      signature: 'ss',
      body: [name, 'replace'],
      ...(kind === 'stop' && { ignoredErrors: [noSuchUnit] }),
    })
    watch.queued(name, kind, reply?.[0])
  }

  async function run(name: string, verb: 'start' | 'restart'): Promise<void> {
    directory.pathOf(name)
    connection()
    if (!(await directory.has(name))) {
      throw new SystemdError('systemd/refused', `${verb} of ${name}: the unit was not loaded by us`, {
        hint: 'load the unit first; units of the machine itself are left alone',
      })
    }
    await watch.add([name])
    await watch.settled()
    const seen = watch.runtimeOf(name)
    if (seen?.takenBy !== undefined) throw nameTaken(name, seen.takenBy)
    // An explicit start must work even if the unit has hit its start limit.
    if (seen?.activeState === 'failed') await resetFailed(name)
    guards.clear(name)
    await queue(name, verb)
  }

  async function stop(name: string): Promise<void> {
    directory.pathOf(name)
    connection()
    if (!(await directory.has(name)) || unread.has(name)) return
    await watch.add([name])
    if (watch.conflictingFileOf(name) === undefined) await queue(name, 'stop')
  }

  async function reload(): Promise<void> {
    const read = [...unread]
    const wasStale = isStale
    if (wasStale) {
      // Cleared before the call, so that a `load` during the reload marks it stale again.
      isStale = false
      try {
        await call({ what: 'daemon-reload', member: 'Reload', timeoutMs: callTimeoutMs * 4 })
      } catch (error) {
        isStale = true
        throw error
      }
    }
    for (const name of read) unread.delete(name)
    await watch.add(read)
    await watch.settled()
    // Older systemd versions find new unit files only after a daemon-reload.
    if (wasStale || !read.some((name) => watch.runtimeOf(name)?.loadState === 'not-found')) return
    isStale = true
    await reload()
  }

  await systemd.open()
  return {
    list,
    load,
    unload,
    reload,
    start: (name) => run(name, 'start'),
    restart: (name) => run(name, 'restart'),
    stop,
    setFencingDeadline: async (name, deadline) => guards.setDeadline(name, deadline),
    lastLines: async (name, invocationId) => {
      const said: JournalEntry[] = []
      for await (const entry of readJournal({ unit: name, invocationId, lines: 20 })) said.push(entry)
      return logTailOf(said)
    },
    changes: (signal) => hub.listen(signal),
    [Symbol.asyncDispose]: async () => {
      systemd.close()
      hub.close()
    },
  }
}

async function attempt(act: () => Promise<unknown>): Promise<Error | undefined> {
  try {
    await act()
    return undefined
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error))
  }
}
