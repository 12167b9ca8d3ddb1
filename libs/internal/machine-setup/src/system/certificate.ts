/** Asks the members for this machine's certificate, or for what they would answer. */
import { writeFileAtomic } from '@cluster/fs'
import { describeError, isClusterError } from '@cluster/prelude'
import {
  createMachineCsr,
  createNextMachineCsr,
  type JoinTarget,
  joinCluster,
  peekMachineCsr,
  peekNextMachineCsr,
  previewJoin,
  resolveTrustDirectoryPaths,
  writeMachineCredentials,
} from '@cluster/trust'
import type { Admission, Application, Facts } from '../facts.ts'
import type { SetupHost } from '../host.ts'

/** Changes nothing: a key that the machine lacks is made in memory. */
export function previewAdmission(host: SetupHost, facts: Facts, application: Application): Promise<Admission> {
  const { id, hostName, paths } = facts.machine
  return askMembers(host, facts, application, async (target, isNewKey) => {
    const { request } = await (isNewKey ? peekNextMachineCsr : peekMachineCsr)(
      id,
      resolveTrustDirectoryPaths(paths.trust),
    )
    const preview = await previewJoin(target, { machine: id, hostName, request })
    return { kind: 'foreseen', ...preview }
  })
}

/** Gets a certificate and stores it. */
export function obtainCertificate(host: SetupHost, facts: Facts, application: Application): Promise<Admission> {
  const { id, hostName, paths } = facts.machine
  const files = resolveTrustDirectoryPaths(paths.trust)
  return askMembers(host, facts, application, async (target, isNewKey) => {
    const key = await (isNewKey ? createNextMachineCsr : createMachineCsr)(id, files)
    const joined = await joinCluster(target, { machine: id, hostName, request: key.request })
    await writeMachineCredentials(files, joined, key)
    // fleetd then waits for this address, even at its first start. Behind NAT it must not.
    if (joined.address === target.localAddress)
      await writeFileAtomic(files.seenAddressFile, joined.address, { mode: 0o644 })
    const { machine, address, members, etcdServers, etcdCredentials } = joined
    return { kind: 'granted', machine, address, members, etcdServers, etcdCredentials }
  })
}

const retryMs = 1000

/** The answer of the first member that gives one. The machine keeps its key, unless that was revoked or is another machine's. */
async function askMembers(
  { clock, signal, notify, timeoutMs = Infinity }: SetupHost,
  { machine, token }: Facts,
  { urls, localAddress, needsNewKey, waitsFor }: Application,
  send: (target: JoinTarget, isNewKey: boolean) => Promise<Admission>,
): Promise<Admission> {
  const askOne = (target: JoinTarget): Promise<Admission> =>
    send(target, needsNewKey).catch((error: unknown) =>
      isClusterError(error, 'trust/key-refused') ? send(target, true) : Promise.reject(error),
    )
  if (token !== undefined) return await askOne({ ...token, localAddress })

  const awaited = {
    none: [],
    unready: ['trust/not-ready'],
    'unready-or-closed': ['trust/not-ready', 'trust/not-listening'],
  }
  const codes: readonly string[] = awaited[waitsFor]
  // Without a token, only the CAs that the machine trusts now count, and their successors: a former one may be stolen.
  const fingerprints = [...machine.authorities.trusted, ...(machine.fence?.authorities ?? [])]
  const deadlineMs = clock.monotonicMs() + timeoutMs
  for (let round = 0; ; round++) {
    const failures: string[] = []
    let isUnready = false
    for (const url of urls) {
      try {
        return await askOne({ url, fingerprints, localAddress })
      } catch (error) {
        if (!isClusterError(error) || error.code === 'trust/refused') throw error
        failures.push(describeError(error)[0] ?? '')
        isUnready ||= codes.includes(error.code)
      }
    }
    if (!isUnready || clock.monotonicMs() >= deadlineMs) return { kind: 'failed', failures, isUnready }
    if (round === 0) notify({ kind: 'waiting-for-members' })
    await clock.sleep(retryMs, signal)
    signal.throwIfAborted()
  }
}
