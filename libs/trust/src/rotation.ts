/** The operator's side of a CA rotation. The trust manager on the CA's machine takes the steps. */
import type { CaRotationStatus, ClusterAuthority } from './cluster-authority.ts'
import type { MachineCertificate } from './ledger.ts'
import type { CaWaitOptions } from './revocation.ts'

/** The progress of `rotateClusterAuthority`. The last event is `finished` or `unfinished`. */
export type RotationEvent =
  | { readonly kind: 'step'; readonly step: CaRotationStatus['step'] }
  /** `machines` have valid certificates from the new CA. */
  | { readonly kind: 'finished'; readonly machines: readonly MachineCertificate[] }
  /** The wait timed out or was aborted. The rotation continues when the `pending` machines have caught up or are revoked. */
  | { readonly kind: 'unfinished'; readonly pending: readonly MachineCertificate[] }

const pollIntervalMs = 200

/** Begins a rotation unless one is in progress, and reports its steps until this machine trusts only the new CA. */
export async function* rotateClusterAuthority(
  authority: ClusterAuthority,
  { storage, timeoutMs, clock, signal }: CaWaitOptions,
): AsyncGenerator<RotationEvent> {
  const deadlineMs = clock.monotonicMs() + timeoutMs
  await authority.beginRotation()
  let lastStep: CaRotationStatus['step'] | undefined
  for (;;) {
    const rotation = await authority.rotation()
    if (rotation === undefined && (await storage.read('authorities')) === authority.certificate.pem) break
    if (rotation !== undefined && rotation.step !== lastStep) yield { kind: 'step', step: rotation.step }
    lastStep = rotation?.step
    if (signal.aborted || clock.monotonicMs() > deadlineMs) {
      const pending = (await authority.machines()).filter(({ machine }) => rotation?.pending.includes(machine))
      yield { kind: 'unfinished', pending }
      return
    }
    await clock.sleep(pollIntervalMs, signal)
  }
  const machines = (await authority.machines()).filter(({ certificate }) => +certificate.notAfter > clock.nowMs())
  yield { kind: 'finished', machines }
}
