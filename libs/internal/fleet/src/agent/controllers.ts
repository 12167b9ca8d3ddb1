/** The controllers that every machine runs. */
import type { Controller } from '../controller.ts'
import { createMachineViewMapper } from '../registry/machine-view.ts'
import { withTimeLimit } from '../time-limit.ts'
import { createAgent } from './agent.ts'
import { createAtMostOneClaims } from './claims.ts'
import type { AgentContext } from './context.ts'
import { createDataTasks } from './data-tasks.ts'
import { createHandover } from './handover.ts'
import { createHealthMonitor } from './health-monitor.ts'
import { createUnitStatePublisher } from './publisher.ts'
import { runRebootAgent } from './reboot-agent.ts'
import { restartTtlSeconds } from './registration.ts'
import { stopAllUnits } from './stop-all-units.ts'
import { createTimerStamps } from './timer-stamps.ts'
import { writeVersionFile } from './version-file.ts'
import { createZoneWriter } from './zone-writer.ts'

const agentIntervalMs = 5000
/** Time limit of `drainOnStop`. It exceeds systemd's default stop timeout of 90 s. */
const drainTimeoutMs = 105_000

/** All parts of the agent see a global unit with the text that it should have on this machine. */
function withMachineView(observed: AgentContext['observed'], machine: string): AgentContext['observed'] {
  const toMachineView = createMachineViewMapper(machine)
  return {
    ...observed,
    onChange: (listener, signal) => observed.onChange((change, view) => listener(change, toMachineView(view)), signal),
    view() {
      const view = observed.view()
      return view && toMachineView(view)
    },
  }
}

/** The agent, the health checks, the publisher of unit states, the listener for systemd's signals, names and reboots. */
export function agentControllers(shared: AgentContext): readonly Controller[] {
  const context = { ...shared, observed: withMachineView(shared.observed, shared.here.machine) }
  const { config, registration, units, inventory, runtimeCache, names, zoneFile, versionFile, events, clock } = context
  const claims = createAtMostOneClaims(context, (): void => agent.notify())
  const timerStamps = createTimerStamps({ ...context, units: inventory.units })
  const agent = createAgent({
    ...context,
    units: timerStamps.units,
    registrationStatus: registration.registrationStatus,
    claims,
    readBlob: context.registry.blobs.read,
    intervalMs: agentIntervalMs,
    onActed: (): void => publisher.notify(),
    onObserved: (view, runtimes): void => dataTasks.noteRuns(view, runtimes),
  })
  const healthMonitor = createHealthMonitor(context, (): void => {
    publisher.notify()
    dataTasks.notify()
  })
  const dataTasks = createDataTasks(context, healthMonitor.read)
  const publisher = createUnitStatePublisher(context, agent.summaries, healthMonitor.read)
  const [stopAgent, stopped] = [new AbortController(), new AbortController()]
  const handover = createHandover(context, { claims, stopAgent: () => stopAgent.abort() })

  const drainUnits = async (): Promise<void> => {
    // A unit that does not stop must not keep the machine registered for ever.
    const isDrained = await withTimeLimit(clock, drainTimeoutMs, (signal) =>
      stopAllUnits(context, signal).then(() => true),
    )
    if (isDrained) claims.keep(new Map())
  }

  const agentController: Controller = {
    // Before it registers, the agent must renew `AtMostOne` locks, and unload units if another machine has its ID.
    startsUnregistered: true,
    async run(signal) {
      signal.addEventListener('abort', () => stopped.abort(), { once: true })
      await agent.run(AbortSignal.any([signal, stopAgent.signal]))
      // The machine is still registered here, so the engine cannot start these units elsewhere before they have stopped.
      if (config.drainOnStop && !stopAgent.signal.aborted) await drainUnits()
    },
    async prepareStop({ isRestarting }) {
      if (isRestarting && config.servesStore) await claims.announceRestart()
      await handover.runIfShuttingDown(stopped.signal)
    },
    onReconfigure: agent.notify,
    close: claims.close,
  }
  const publisherController: Controller = {
    run: publisher.run,
    dumpState: publisher.dumpState,
    async close(signal, { isRestarting }) {
      if (!config.drainOnStop && !handover.isComplete())
        return await registration.extendTtl(isRestarting ? restartTtlSeconds : 0, signal)
      await publisher.withdraw(signal)
      await registration.deregister(signal)
    },
  }
  const systemdListener: Controller = {
    async run(signal) {
      const readAgain = (): void => {
        runtimeCache.invalidate()
        for (const loop of [timerStamps, inventory, dataTasks, healthMonitor, publisher, agent]) loop.notify()
      }
      // The machine has just registered, so the agent can begin to act. Units may have changed since it first read them.
      readAgain()
      for await (const _names of units.changes(signal)) {
        readAgain()
        handover.onUnitsChanged(signal).catch(events.agentFailed)
      }
    },
  }
  return [
    agentController,
    { run: healthMonitor.run },
    { run: timerStamps.run },
    { run: inventory.run },
    { run: dataTasks.run },
    publisherController,
    systemdListener,
    { run: names.run },
    ...(zoneFile === undefined ? [] : [{ run: createZoneWriter(shared, names, zoneFile) }]),
    ...(versionFile === undefined
      ? []
      : [{ run: (signal: AbortSignal) => writeVersionFile(shared, versionFile, signal) }]),
    { run: (signal) => runRebootAgent(shared, signal) },
  ]
}
