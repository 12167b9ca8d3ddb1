/** The values of secrets that come with a revision. */
import { isFleetApiError } from '@cluster/fleet-api'
import { portableLatin1Codec } from '@cluster/prelude'
import type { OpsContext } from '../context.ts'
import { retryUpload } from './upload-retry.ts'

/** Values by the names of their secrets. Text is encoded as UTF-8. */
export type SecretValues = Readonly<Record<string, string | Uint8Array>>

export const encodeBase64 = (bytes: Uint8Array): string => btoa(portableLatin1Codec.latin1Slice(bytes, 0, bytes.length))

export const encodeSecret = (value: SecretValues[string]): string =>
  encodeBase64(typeof value === 'string' ? new TextEncoder().encode(value) : value)

/** One request for each value, because a request has room for few. */
async function send({ fleet, signal }: OpsContext, application: string, values: SecretValues, isComparison?: true) {
  const replies = []
  for (const [name, value] of Object.entries(values)) {
    const secrets = [{ name, base64: encodeSecret(value) }]
    const request = { secrets, isStaged: true, isDryRun: isComparison, isComparison }
    replies.push(...(await fleet.setSecrets(application, request, signal)).secrets)
  }
  return replies
}

/** Stores values that take effect only if a commit names their versions. @throws FleetApiError */
export async function stageSecrets(context: OpsContext, application: string, values: SecretValues) {
  const staged = await retryUpload(context, () => send(context, application, values))
  return staged.length === 0 ? undefined : staged.map(({ name, version }) => ({ name, version }))
}

/**
 * The values that differ from the stored ones. Stores nothing. A caller who may not set the application's secrets may not
 * test guesses either, and gets only those that the cluster lacks.
 *
 * @throws FleetApiError
 */
export async function findChangedSecrets(context: OpsContext, application: string, values: SecretValues) {
  const without = (same: readonly { readonly name: string }[]): SecretValues =>
    Object.fromEntries(Object.entries(values).filter(([name]) => !same.some((each) => each.name === name)))
  try {
    const compared = await send(context, application, values, true)
    return { changed: without(compared.filter(({ isChanged }) => !isChanged)), isCompared: true }
  } catch (error) {
    if (!isFleetApiError(error) || error.answer?.status !== 403) throw error
    const { secrets } = await context.fleet.listSecrets(context.signal)
    return { changed: without(secrets.filter((each) => each.application === application)), isCompared: false }
  }
}
