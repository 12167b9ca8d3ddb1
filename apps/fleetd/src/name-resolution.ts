/**
 * Notices whether this machine resolves the cluster's names. The name server's socket unit creates a link, and deletes it
 * when it stops. While the link exists, a lookup decides, as in `fleetctl doctor`.
 */
import { resolvConfPath, resolvesClusterNames } from '@cluster/dns'
import type { Clock } from '@cluster/prelude'

export type NameResolutionOptions = {
  /** The text of a file; `''` if it cannot be read. */
  readonly read: (path: string) => Promise<string>
  /** The addresses of a name, from the C library. Rejects if the name does not resolve. */
  readonly addressesOf: (name: string) => Promise<readonly string[]>
  readonly onChange: (resolvesNames: boolean | undefined) => void
  readonly clock: Clock
}

const checkEveryMs = 3000
/** A lookup occupies a thread of the pool, so its result is kept for this long, unless resolv.conf changes. */
const lookUpEveryMs = 30_000
const lookupTimeoutMs = 10_000

/** Runs until the signal fires. It reports `undefined` if the links cannot be read, and before the first lookup. */
export async function watchNameResolution(options: NameResolutionOptions, signal: AbortSignal) {
  const { read, addressesOf, onChange, clock } = options
  let last: { readonly conf: string; readonly atMs: number; readonly resolves?: boolean } | undefined
  // A lookup cannot be cancelled, and a silent server must not delay the shutdown.
  const lookUp = async (): Promise<boolean> =>
    !signal.aborted &&
    (await Promise.race([
      resolvesClusterNames(addressesOf).catch(() => false),
      clock.sleep(lookupTimeoutMs, signal).then(() => false),
    ]))
  const resolves = async (): Promise<boolean | undefined> => {
    const conf = await read(resolvConfPath)
    if (last?.conf === conf && clock.monotonicMs() - last.atMs < lookUpEveryMs) return last.resolves
    let result = await lookUp()
    // One failure is no fault: systemd-resolved may be restarting.
    if (!result) result = await clock.sleep(checkEveryMs, signal).then(lookUp)
    last = { conf, atMs: clock.monotonicMs(), resolves: result }
    return result
  }
  let hadLink: boolean | undefined
  for (let before: boolean | undefined; !signal.aborted; await clock.sleep(checkEveryMs, signal)) {
    const links = await read('/proc/net/dev')
    const hasLink = links === '' ? undefined : /^ *fleet-dns:/m.test(links)
    if (hasLink !== true) last = undefined
    // "names setup" creates the link before it changes the resolver, so a lookup would now go to the upstream server.
    else if (hadLink === false) last = { conf: await read(resolvConfPath), atMs: clock.monotonicMs() }
    hadLink = hasLink
    const resolvesNames = hasLink && (await resolves())
    if (resolvesNames !== before && !signal.aborted) onChange(resolvesNames)
    before = resolvesNames
  }
}
