import type { CredentialUsage } from '../registry/codec.ts'

/** Writes the usage of credentials in the background, so that no request waits for it or fails because of it. */
export type UsageRecorder = {
  /** Records the first use, and then one in each hour. A use from another address is recorded after five minutes. */
  readonly recordUse: (credential: Partial<CredentialUsage> & { readonly id: string }, address: string) => void
}
