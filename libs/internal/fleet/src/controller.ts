/** A controller is one loop of fleetd, such as the agent or the engine. `createFleet` runs a list of them. */

import type { Clock, Random } from '@cluster/prelude'
import { allowManyListeners } from '@cluster/prelude'
import type { RebootWindow } from '@cluster/rollout'
import type { Policy } from '@cluster/scheduler'
import type { RescheduleBrakePolicy } from '@cluster/scheduler/internal'
import type { FleetEvents } from './events.ts'
import type { NameMirror } from './name-mirror.ts'
import type { Registry } from './registry/registry.ts'
import type { StreamHub } from './streams/hub.ts'

/** One loop of fleetd, with its hooks. */
export type Controller = {
  /** Runs until the signal fires. The machine stays registered until it resolves. A rejection shuts fleetd down. */
  readonly run: (signal: AbortSignal) => Promise<void>
  /** By default, `run` is called only after the machine has registered. */
  readonly startsUnregistered?: true
  /** Called when the machine's metadata or address has changed. */
  readonly onReconfigure?: () => void
  /** This loop's part of `Fleet.dumpState`. */
  readonly dumpState?: () => Readonly<Record<string, unknown>>
  /** Called when fleetd is told to stop. All loops keep running until it resolves. */
  readonly prepareStop?: (shutdown: { readonly isRestarting: boolean }) => Promise<void>
  /** Makes the last writes after all loops have stopped, such as the release of a lease. The signal is the deadline. */
  readonly close?: (signal: AbortSignal, shutdown: { readonly isRestarting: boolean }) => Promise<void>
}

/** The settings of one fleetd. All are optional; `fleetDefaults` has the default values. */
export type FleetConfig = {
  /** What a console calls the cluster. Default: the domain of this machine's host name, or else `fleet`. */
  readonly clusterName?: string | undefined
  readonly prefix?: string | undefined
  /** TTL of the machine key: how long the machine counts as alive without a heartbeat. Whole seconds, default 5. */
  readonly agentTtlSeconds?: number | undefined
  /** How often the engine's lease is renewed; the lease lives five times as long. Default 2 s. */
  readonly engineIntervalMs?: number | undefined
  /** Whether this machine never becomes the leader. */
  readonly engineDisabled?: boolean | undefined
  /**
   * Whether the store restricts this machine to `agentRights`. It then never becomes the leader, its API can change
   * only its own cordon, and it serves only its own logs.
   */
  readonly isAgent?: boolean | undefined
  /** Whether other machines reach the store through this fleetd, so that its restart may interrupt them. */
  readonly servesStore?: boolean | undefined
  /** `slice`: this machine watches only its own units, and never leads. With the default, `auto`, only an agent does so. */
  readonly agentView?: 'auto' | 'slice' | undefined
  /** Page size of the API's lists, 1 to 65,535. Default 100. */
  readonly tokenLimit?: number | undefined
  /** Limits how many units move after several machines are lost at once; `off` disables the limit. */
  readonly brake?: RescheduleBrakePolicy | 'off' | undefined
  /** Whether fleetd stops all units when it exits. By default they keep running through a restart of fleetd. */
  readonly drainOnStop?: boolean | undefined
  /** How many machines may reboot at once. The leader's value counts. Default 1. */
  readonly rebootSlots?: number | undefined
  /** Whether this machine asks for a reboot when `MachineRebooter.isRequired` says so. */
  readonly rebootsWhenRequired?: boolean | undefined
  /** When a reboot that no operator has asked for may begin, in local time. Default `always`. */
  readonly rebootWindow?: RebootWindow | 'always' | undefined
}

/** `FleetConfig` with the defaults applied. */
export type ControllerConfig = {
  readonly [Name in Exclude<keyof FleetConfig, 'agentView' | 'clusterName'>]-?: NonNullable<FleetConfig[Name]>
} & { readonly seesSlice: boolean }

export type LocalMachineIdentity = {
  readonly id: string
  /** See `FleetMachine.hostId`. */
  readonly hostId?: string | undefined
  /** The metadata from this machine's configuration. Metadata that is set through the API overrides it. */
  readonly metadata: Readonly<Record<string, string>>
}

/** The shutdown of the machine that fleetd runs on. */
export type MachineShutdown = {
  /** Whether the machine is shutting down or rebooting. Never rejects. */
  readonly isUnderWay: () => Promise<boolean>
  /** Called every few seconds while fleetd waits for units to stop, so that it is not killed for being slow. */
  readonly extendTimeout: () => void
}

/** Reboots the machine that fleetd runs on, or says why fleetd must not: "it does not run as root". */
export type MachineRebooter =
  | {
      /** Begins an orderly reboot, and resolves before fleetd is stopped. */
      readonly reboot: () => Promise<void>
      /** Whether an update of the system waits for a reboot. */
      readonly isRequired: () => Promise<boolean>
    }
  | { readonly refusal: string }

/** The dependencies that the agent's and the leader's controllers share. */
export type DaemonContext = {
  readonly config: ControllerConfig
  readonly here: { readonly machine: string }
  readonly policy: Policy
  readonly registry: Registry
  readonly names: NameMirror
  readonly streams?: StreamHub | undefined
  /** Log lines and metrics. */
  readonly events: FleetEvents
  readonly clock: Clock
  readonly random: Random
}

export type RunControllersOptions = {
  readonly controllers: readonly Controller[]
  /** Loops that the controllers depend on. They start first and stop last. */
  readonly services: readonly Controller['run'][]
  /** Resolves to `true` when the machine has registered, or to `false` when the signal fires. */
  readonly registered: (signal: AbortSignal) => Promise<boolean>
  /** Called when the signal fires. The controllers get its result. */
  readonly isRestarting: () => Promise<boolean>
}

/**
 * Runs services and controllers until the signal fires or one of them fails. A failure stops all: a daemon that does half
 * of its work is worse than none.
 *
 * @returns the errors of those that failed
 */
export async function runControllers(
  { controllers, services, registered, isRestarting }: RunControllersOptions,
  signal: AbortSignal,
): Promise<readonly unknown[]> {
  const [stopControllers, stopServices] = [new AbortController(), new AbortController()]
  const stop = stopControllers.signal
  // Every request to the store adds a listener.
  allowManyListeners(stop)
  const failures: unknown[] = []
  const fail = (error: unknown): void => {
    failures.push(error)
    stopControllers.abort()
  }
  const prepareStop = async (): Promise<void> => {
    const shutdown = { isRestarting: await isRestarting() }
    await Promise.all(controllers.map((controller) => controller.prepareStop?.(shutdown).catch(fail)))
    stopControllers.abort()
  }
  if (signal.aborted) stopControllers.abort()
  else signal.addEventListener('abort', () => void prepareStop().catch(fail), { once: true, signal: stop })
  const start = async ({ run, startsUnregistered }: Controller): Promise<void> => {
    if (startsUnregistered || (await registered(stop))) await run(stop)
  }
  const running = Promise.all(services.map((run) => run(stopServices.signal).catch(fail)))
  await Promise.all(controllers.map((controller) => start(controller).catch(fail)))
  stopServices.abort()
  await running
  return failures
}
