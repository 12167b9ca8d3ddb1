/**
 * Fetches the secrets, files and images of a text before the agent loads it. The unit's old process serves meanwhile, and goes on
 * if they cannot be had. Each unit fetches in the background, so that it delays no other.
 */
import type { AgentUnitReport, UnitFailureReason } from '@cluster/fleet-api'
import { isKvError } from '@cluster/kv'
import { type Clock, describeError, isClusterError, jitteredBackoffMs, type Random } from '@cluster/prelude'
import { isLoginSecret, readFleetSettings, type UnitOption } from '@cluster/unit-file/internal'
import {
  type ContainerImage,
  classifyActiveState,
  findUnitImages,
  providesOwnImages,
  type UnitManager,
  type UnitRuntimeState,
} from '@cluster/unit-manager'
import type { FleetEvents } from '../events.ts'
import type { RegistryUnit } from '../registry/cluster-view.ts'
import type { FileSets } from './file-sets.ts'
import { type SecretSetNeeds, type SecretSets, secretNeedsOf } from './secret-sets.ts'

/** What the text with this hash needs on the machine. */
export type PrefetchNeeds = {
  readonly hash: string
  readonly secretSet: SecretSetNeeds | undefined
  readonly fileSet: string | undefined
  readonly images: readonly ContainerImage[]
  /** If not, the text is loaded also when a pull fails, and the unit's own start reports what is wrong. */
  readonly areImagesRequired: boolean
}

/**
 * What must be fetched before this text is loaded; `undefined` if nothing. Only units with a budget wait for images.
 *
 * @param loaded the text that the unit has now
 */
export function prefetchNeedsOf(
  { name, hash, options }: RegistryUnit,
  runtime: UnitRuntimeState | undefined,
  loaded: readonly UnitOption[] | undefined,
  application: string | undefined,
): PrefetchNeeds | undefined {
  const { fileSet, maxUnavailable } = readFleetSettings(name, options)
  const isLoginNew = loaded !== undefined && loginsOf(options).some((login) => !loginsOf(loaded).includes(login))
  const images =
    maxUnavailable === undefined
      ? []
      : findUnitImages(name, options).map((image) => ({ ...image, isLoginNew, application }))
  const secretSet = secretNeedsOf(options)
  if (secretSet === undefined && fileSet === undefined && images.length === 0) return undefined
  const isRunning = classifyActiveState(runtime?.activeState ?? 'inactive') === 'running'
  return { hash, secretSet, fileSet, images, areImagesRequired: isRunning && !providesOwnImages(options) }
}

const loginsOf = (options: readonly UnitOption[]): readonly string[] =>
  options.flatMap(({ name, value }) => (name === 'Secret' && isLoginSecret(value) ? value : []))

export type PrefetcherOptions = {
  readonly secretSets: Pick<SecretSets, 'install'>
  readonly fileSets: Pick<FileSets, 'install'>
  readonly units: Pick<UnitManager, 'pullImage'>
  readonly events: Pick<FleetEvents, 'prefetchFailed'>
  /** Called when a fetch has ended, and when its report has changed. */
  readonly onChange: () => void
  readonly clock: Clock
  readonly random: Random
}

type Fetch = {
  needs: PrefetchNeeds
  isDone: boolean
  report?: AgentUnitReport['fetch']
  readonly stop: AbortController
}

/** Most fetches end sooner, and then cost no write. */
const reportAfterMs = 500
/** A reported failure fails an update, so one refused connection to a registry must not count. */
const failuresBeforeReport = 3
const backoff = { initialMs: 1000, maxMs: 60_000 }

export function createPrefetcher({ secretSets, fileSets, units, events, onChange, clock, random }: PrefetcherOptions) {
  const fetches = new Map<string, Fetch>()

  async function attempt(unit: string, fetch: Fetch): Promise<void> {
    const { needs, stop } = fetch
    if (needs.secretSet !== undefined) await secretSets.install(needs.secretSet, stop.signal)
    if (needs.fileSet !== undefined) await fileSets.install(needs.fileSet, stop.signal)
    for (const image of needs.images) {
      await units.pullImage(image, stop.signal, unit).catch((error: unknown) => {
        if (fetch.needs.areImagesRequired) throw error
      })
    }
  }

  async function keepTrying(unit: string, fetch: Fetch): Promise<void> {
    const { signal } = fetch.stop
    const publish = (reason?: UnitFailureReason): void => {
      fetch.report = { hash: fetch.needs.hash, reason }
      onChange()
    }
    void clock.sleep(reportAfterMs, signal).then(() => signal.aborted || fetch.report || publish())
    for (let [retry, failures] = [0, 0]; !signal.aborted; retry++) {
      try {
        await attempt(unit, fetch)
        fetch.isDone = true
        fetch.report = undefined
        fetch.stop.abort()
        return onChange()
      } catch (error) {
        if (signal.aborted) return
        // An outage of the store says nothing about the text.
        const isOutage = isKvError(error) && error.code !== 'kv/refused'
        if (!isOutage && ++failures >= failuresBeforeReport) publish(reasonOf(error))
        if (!isOutage && failures === failuresBeforeReport) events.prefetchFailed(error, { unit })
        // One read of the store is cheap, and the unit should start soon after the remedy.
        const isCheap = isOutage || isClusterError(error, 'fleet/secret-withheld')
        await clock.sleep(jitteredBackoffMs(backoff, isCheap ? Math.min(retry, 2) : failures - 1, random), signal)
      }
    }
  }

  return {
    /**
     * Begins the fetches that are new, and cancels all that are not listed.
     * @returns the units whose text cannot be loaded yet
     */
    update(wanted: ReadonlyMap<string, PrefetchNeeds>): ReadonlySet<string> {
      for (const [unit, fetch] of fetches) {
        const needs = wanted.get(unit)
        if (needs?.hash === fetch.needs.hash) fetch.needs = needs
        else {
          fetch.stop.abort()
          fetches.delete(unit)
          if (fetch.report !== undefined) onChange()
        }
      }
      for (const [unit, needs] of wanted) {
        if (fetches.has(unit)) continue
        const fetch = { needs, isDone: false, stop: new AbortController() }
        fetches.set(unit, fetch)
        void keepTrying(unit, fetch)
      }
      return new Set([...fetches].flatMap(([unit, { isDone }]) => (isDone ? [] : [unit])))
    },
    /** The value of `report.fetch` for each unit that has one. */
    reports: () => new Map([...fetches].flatMap(([unit, { report }]) => (report ? [[unit, report] as const] : []))),
  }
}

function reasonOf(error: unknown): UnitFailureReason {
  const { code = '', hint } = isClusterError(error) ? error : {}
  const text = describeError(error).filter((line) => line !== hint)
  const kind = code.startsWith('systemd/') ? 'image' : (secretReasonKinds[code] ?? 'files')
  return { kind, text: text.join(': '), hint }
}

const secretReasonKinds: Readonly<Record<string, UnitFailureReason['kind']>> = {
  'fleet/secret-withheld': 'secret-withheld',
  'fleet/unit-secrets': 'secret',
}
