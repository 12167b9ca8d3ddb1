/** Reads the revisions that the applications need, in the background, so that one slow read holds up no other plan. */
import type { Revision } from '@cluster/rollout'
import { activeRecords } from '@cluster/rollout'
import { decodeRevision } from '../../registry/application-codecs.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import type { LeaderContext } from '../context.ts'

const retryMs = 5000

/** @param onRead called with the application's name when a read has ended, and when one that has failed is due again */
export function createRevisionCache(
  { registry, events, clock, signal }: LeaderContext,
  onRead: (application: string) => void,
) {
  const known = new Map<string, Revision>()
  /** By application and SHA-256. A read that has failed stays here until it may be repeated. */
  const reads = new Map<string, { hasFailed: boolean; done?: Promise<void> }>()

  async function read(application: string, sha256: string): Promise<boolean> {
    try {
      const bytes = await registry.engine.keys.blob(sha256).get(signal)
      const revision = bytes && decodeRevision(bytes)
      if (revision?.ok) known.set(sha256, revision.value)
      else events.revisionMissing({ application, sha256 })
    } catch (error) {
      if (!signal.aborted) events.rolloutFailed(error, { application })
    }
    return known.has(sha256)
  }

  function begin(id: string, application: string, sha256: string) {
    const state: { hasFailed: boolean; done?: Promise<void> } = { hasFailed: false }
    state.done = read(application, sha256).then(async (isRead) => {
      if (!isRead) {
        state.hasFailed = true
        onRead(application)
        await clock.sleep(retryMs, signal)
      }
      reads.delete(id)
      onRead(application)
    })
    reads.set(id, state)
    return state
  }

  return {
    get: (sha256: string): Revision | undefined => known.get(sha256),
    /** Begins to read what the application lacks, and says whether a read is in flight. */
    isLoading({ records }: ClusterView, name: string): boolean {
      const application = records.application.get(name)
      const lacking = (application === undefined ? [] : activeRecords(application)).filter(
        ({ sha256 }) => !known.has(sha256),
      )
      if (lacking.length === 0) return false
      const needed = new Set([...records.application.values()].flatMap(activeRecords).map(({ sha256 }) => sha256))
      for (const sha256 of known.keys()) if (!needed.has(sha256)) known.delete(sha256)
      const states = lacking.map(
        ({ sha256 }) => reads.get(`${name} ${sha256}`) ?? begin(`${name} ${sha256}`, name, sha256),
      )
      return states.some(({ hasFailed }) => !hasFailed)
    },
    /** Resolves when all reads have ended. The end of the leadership cancels them. */
    idle: () => Promise.all(Array.from(reads.values(), ({ done }) => done)),
  }
}
