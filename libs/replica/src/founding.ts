/**
 * Entry 1 bootstraps a cluster by listing its initial members. All of them write the same entry, so they need no
 * coordination. An entry without data means a cluster of one member.
 */
import { type Configuration, emptyConfiguration, type MemberId } from '@cluster/raft'

export type Founder = { readonly id: MemberId; readonly peerUrls: readonly string[] }

const utf8 = { encode: new TextEncoder(), decode: new TextDecoder() }

/**
 * Encodes the initial members for the bootstrap entry. It is empty for a single member, which registers itself later.
 */
export const encodeFounders = (founders: readonly Founder[]): Uint8Array =>
  founders.length < 2 ? new Uint8Array(0) : utf8.encode.encode(JSON.stringify({ members: founders }))

export const decodeFounders = (data: Uint8Array): readonly Founder[] =>
  // TextDecoder does not accept shared memory.
  data.length === 0 ? [] : JSON.parse(utf8.decode.decode(data.slice())).members

/** The configuration of a one-member cluster. */
export const alone = (self: MemberId): Configuration => ({ ...emptyConfiguration, voters: [self] })

/** The Raft configuration that the bootstrap entry (index 1) establishes in the log of member `self`. */
export function foundingConfiguration(data: Uint8Array, self: MemberId): Configuration {
  const ids = decodeFounders(data).map(({ id }) => id)
  return ids.length === 0 ? alone(self) : { ...emptyConfiguration, voters: ids.sort() }
}
