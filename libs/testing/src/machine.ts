/** A machine of a test cluster: a fake systemd, a store connection, and a fleetd that can be stopped and killed. */
import type { CheckpointStorage, Fleet, FleetConfig, FleetOptions, LargeFileOptions } from '@cluster/fleet'
import type { Kv } from '@cluster/kv'
import { type LogFields, type Logger, seededRandom } from '@cluster/prelude'
import type { HealthProbe } from '@cluster/unit-manager'
import { startTestDaemon, type TestDaemon } from './daemon.ts'
import { createFakeAgeCipher, fakeAgeKey } from './fakes/fake-age.ts'
import { createFakeBackups, type FakeBackups, type FakeSnapshot } from './fakes/fake-backups.ts'
import { createFakeSystemd, type FakeSystemd } from './fakes/fake-systemd.ts'
import { createMemoryFileSets, type MemoryFileSets } from './fakes/memory-file-sets.ts'
import { createMemoryLargeFiles, type MemoryLargeFiles } from './fakes/memory-large-files.ts'
import { createMemorySecretSets, type MemorySecretSets } from './fakes/memory-secret-sets.ts'
import type { ModelKv } from './fakes/model-kv.ts'
import type { ManualClock } from './manual-clock.ts'
import { advanceUntilSettled, runEventLoopTurns } from './virtual-time.ts'

/** One line of fleetd's log. */
export type LogLine = { readonly level: keyof Logger; readonly message: string; readonly fields: LogFields }

/**
 * Decides each probe of a health check: returns why it fails, or `undefined` if it passes. `text` is the unit file that
 * the run was started from, and `machine` the index of its machine.
 */
export type HealthScript = (
  probe: HealthProbe & { readonly text: string; readonly machine: number },
) => string | undefined

/** A fake machine that runs the real fleetd, with its own systemd, files and connection to the store. */
export type TestMachine = {
  readonly id: string
  readonly systemd: FakeSystemd
  /** The files that travel with units. They outlive a reboot. */
  readonly files: MemoryFileSets
  /** Its copies of the files above 1 MiB. They outlive a reboot. */
  readonly largeFiles: MemoryLargeFiles
  /** The secrets of its units, in clear. A reboot clears them. */
  readonly secrets: MemorySecretSets
  /** The data of its units, and the repository of their backups. The data outlives a reboot. */
  readonly backups: FakeBackups
  /** The text of the zone file, from which a name server would answer. It outlives a reboot. */
  readonly zoneText: () => string | undefined
  /** The text of the file with the cluster version. It outlives a reboot. */
  readonly versionText: () => string | undefined
  /** This machine's connection to the store. Faults that are set on it affect no other machine. */
  readonly kv: ModelKv
  /** Everything that fleetd has logged on this machine, across restarts. */
  readonly log: LogLine[]
  /** Makes the unit's health check on this machine fail with this text from now on; `undefined` ends that. */
  readonly failCheck: (unit: string, text: string | undefined) => void
  /** The fleetd that was started last. */
  readonly fleet: () => Fleet
  /** Whether fleetd has been started and not stopped since. */
  readonly isRunning: () => boolean
  /** Starts fleetd. `config` overrides the machine's settings for this run. */
  readonly start: (config?: FleetConfig) => Promise<void>
  /** Stops fleetd gracefully, as `systemctl stop` does. */
  readonly stop: () => Promise<void>
  /** Stops fleetd as the first half of `systemctl restart`: the cluster waits for its return. */
  readonly stopForRestart: () => Promise<void>
  /**
   * Begins an orderly shutdown, and resolves when fleetd has ended. Advance the clock meanwhile. The next `start` is a new
   * boot.
   */
  readonly shutDown: () => Promise<void>
  /** Ends fleetd as SIGKILL does: it writes nothing more to the store, and its units keep running. */
  readonly kill: () => Promise<void>
  /** Ends fleetd and all units. The next `start` is a new boot. */
  readonly powerOff: () => Promise<void>
  /** How many times fleetd has rebooted the machine. It is down for 10 s each time. */
  readonly rebootCount: () => number
  /** Creates `/run/reboot-required`, which the next boot removes. */
  readonly requireReboot: () => void
  /** The machine stays down after its next reboot, until `start`. */
  readonly failNextBoot: () => void
  /** Deletes the agent's local checkpoint, which otherwise survives a restart of fleetd. */
  readonly forget: () => void
  /** Connects to another store from the next `start` on. */
  readonly use: (store: Pick<ModelKv, 'connect'>) => void
}

/** The options of `createTestMachine`. Only `clock`, `kv` and `index` are required. */
export type TestMachineOptions = {
  readonly clock: ManualClock
  /** A connection of its own, from `ModelKv.connect`. */
  readonly kv: ModelKv
  /** Position in the cluster, from 0. The machine's random seed and its default ID and address follow from it. */
  readonly index: number
  readonly id?: string | undefined
  readonly publicIp?: string | undefined
  /** Default: the machine publishes none. */
  readonly hostName?: string | undefined
  readonly metadata?: Readonly<Record<string, string>> | undefined
  /** `memory` in bytes, `cpu` in hundredths of a core, and other amounts. Default: 16 GiB and 4 cores. */
  readonly capacity?: Readonly<Record<string, number>> | undefined
  readonly config?: FleetConfig | undefined
  /** Default: every health check passes. `failCheck` takes precedence. */
  readonly health?: HealthScript | undefined
  /** The machine's fake systemd; default: a new one. Pass another machine's to run two daemons on one systemd. */
  readonly systemd?: FakeSystemd | undefined
  /** The repository of backups that it shares with other machines. Default: one of its own. */
  readonly repository?: FakeSnapshot[] | undefined
  /** Its part in keeping large files, asked at each start. Default: none, as in a classic cluster. */
  readonly largeFiles?: ((id: string) => Omit<LargeFileOptions, 'storage'>) | undefined
  /** Further dependencies of fleetd, such as `audit` or `streamPorts`. */
  readonly ports?:
    | Partial<
        Pick<
          FleetOptions,
          | 'age'
          | 'audit'
          | 'authority'
          | 'certificates'
          | 'checkDisk'
          | 'clusterInfo'
          | 'memberDialer'
          | 'meter'
          | 'probePort'
          | 'rebooter'
          | 'startApiWorker'
          | 'store'
          | 'storeGeneration'
          | 'streamPorts'
        >
      >
    | undefined
}

/** The ID of the machine at `index`: 32 hex digits, of which the first eight already differ between machines. */
export const testMachineId = (index: number): string =>
  index < 9
    ? `${index + 1}abcdef0`.padEnd(32, `${index}`)
    : `f${(index + 1).toString(16).padStart(7, '0')}`.padEnd(32, '0')

const bootMs = 10_000

/** A machine whose fleetd has not been started yet. */
export function createTestMachine(options: TestMachineOptions): TestMachine {
  const { clock, index, metadata = {}, config, ports, systemd = createFakeSystemd({ clock }) } = options
  const { id = testMachineId(index), publicIp = addressOf(index), hostName } = options
  const { capacity = { memory: 16 * 2 ** 30, cpu: 400 } } = options
  const log: LogLine[] = []
  const files = createMemoryFileSets()
  const largeFiles = createMemoryLargeFiles()
  const age = { cipher: createFakeAgeCipher(`m${index}`), machineKey: fakeAgeKey(`m${index}`) }
  const secrets = createMemorySecretSets()
  const backups = createFakeBackups(clock, systemd, secrets.sets, options.repository)
  const failingChecks = new Map<string, string | undefined>()
  let { kv } = options
  let boot = 1
  let isRestarting = false
  let isShuttingDown = false
  let record: string | undefined
  let zoneText: string | undefined
  let versionText: string | undefined
  let fleet: Fleet | undefined
  let daemon: TestDaemon | undefined

  let rebootCount = 0
  let requiredInBoot = 0
  let failsNextBoot = false
  let rebooting: AbortController | undefined

  const reboot = async (signal: AbortSignal): Promise<void> => {
    const staysDown = failsNextBoot
    failsNextBoot = false
    await machine.shutDown()
    if (!signal.aborted) await clock.sleep(bootMs, signal)
    if (!signal.aborted && !staysDown && daemon === undefined) await machine.start()
  }
  const rebooter = {
    isRequired: async () => requiredInBoot === boot,
    async reboot() {
      rebootCount += 1
      rebooting = new AbortController()
      void reboot(rebooting.signal)
    },
  }
  const stop = async (): Promise<void> => {
    rebooting?.abort()
    const stopping = daemon?.close()
    daemon = undefined
    if (stopping !== undefined) await advanceUntilSettled(clock, stopping)
  }
  const kill = async (): Promise<void> => {
    // The connection is cut first, so that the daemon's orderly shutdown does not reach the store.
    kv.setUnavailable(true)
    await stop()
    kv.setUnavailable(false)
  }
  const machine: TestMachine = {
    id,
    rebootCount: () => rebootCount,
    requireReboot() {
      requiredInBoot = boot
    },
    failNextBoot() {
      failsNextBoot = true
    },
    systemd,
    files,
    largeFiles,
    secrets,
    backups,
    zoneText: () => zoneText,
    versionText: () => versionText,
    log,
    failCheck: (unit, text) => void failingChecks.set(unit, text),
    get kv() {
      return kv
    },
    fleet() {
      if (fleet === undefined) throw new Error(`fleetd of machine ${index} has never been started; call start() first`)
      return fleet
    },
    isRunning: () => daemon !== undefined,
    async start(overrides) {
      if (daemon !== undefined) throw new Error(`fleetd of machine ${index} is running already`)
      const startedInBoot = boot
      const records: CheckpointStorage = {
        read: async () => record,
        write: async (text) => {
          if (boot === startedInBoot) record = text
        },
      }
      daemon = await startTestDaemon({
        age,
        rebooter,
        dataJobs: backups.jobs,
        ...ports,
        kv: withoutFound(kv),
        units: systemd.open(),
        prober: async (probe) =>
          failingChecks.get(probe.unit) ??
          options.health?.({ ...probe, text: systemd.startedTextOf(probe.unit) ?? '', machine: index }),
        machine: { id, bootId: `boot-${boot}`, publicIp, hostName, metadata, capacity },
        config: { ...config, ...overrides },
        records,
        fileSetStorage: files,
        largeFiles: options.largeFiles && { ...options.largeFiles(id), storage: largeFiles },
        secretSetStorage: secrets,
        zoneFile: {
          read: async () => zoneText,
          write: async (text) => {
            zoneText = text
          },
        },
        versionFile: {
          read: async () => versionText,
          write: async (text) => {
            versionText = text
          },
        },
        isRestarting: async () => isRestarting,
        shutdown: { isUnderWay: async () => isShuttingDown, extendTimeout: () => undefined },
        clock,
        random: seededRandom(index + 1),
        log: recordingLogger(log),
      })
      fleet = daemon.fleet
      await runEventLoopTurns(20)
    },
    stop,
    async stopForRestart() {
      isRestarting = true
      await stop()
      isRestarting = false
    },
    async shutDown() {
      isShuttingDown = true
      await daemon?.close()
      daemon = undefined
      isShuttingDown = false
      systemd.reboot()
      secrets.sets.clear()
      backups.reboot()
      boot += 1
    },
    kill,
    async powerOff() {
      await kill()
      systemd.reboot()
      secrets.sets.clear()
      backups.reboot()
      boot += 1
    },
    forget() {
      record = undefined
    },
    use(store) {
      kv = store.connect()
    },
  }
  return machine
}

const addressOf = (index: number): string => `10.0.${(index + 1) >> 8}.${(index + 1) & 255}`

/** etcd's v2 API does not return the entry that made a conditional write fail, so fleetd must not rely on it. */
function withoutFound(kv: Kv): Kv {
  const strip = (outcome: Awaited<ReturnType<Kv['put']>>): typeof outcome =>
    outcome.ok ? outcome : { ok: false, error: { ...outcome.error, found: undefined } }
  return {
    range: (prefix, signal) => kv.range(prefix, signal),
    get: (key, signal) => kv.get(key, signal),
    put: async (key, value, options) => strip(await kv.put(key, value, options)),
    delete: async (key, options) => strip(await kv.delete(key, options)),
    deletePrefix: (prefix, signal) => kv.deletePrefix(prefix, signal),
    watch: (prefix, after, signal) => kv.watch(prefix, after, signal),
  }
}

function recordingLogger(lines: LogLine[]): Logger {
  const at =
    (level: keyof Logger) =>
    (message: string, fields: LogFields = {}) =>
      void lines.push({ level, message, fields })
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}
