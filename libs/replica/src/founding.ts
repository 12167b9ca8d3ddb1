/**
 * Entry 1 of each log founds its cluster. All founding members write the same one, so none of them has to ask another.
 * Without data, the cluster is one member.
 */
import { type Configuration, emptyConfiguration, type MemberId } from '@cluster/raft'

export type Founder = { readonly id: MemberId; readonly peerUrls: readonly string[] }

const utf8 = { encode: new TextEncoder(), decode: new TextDecoder() }

/** The data of entry 1. A single member registers itself later, as any member does that is not listed. */
export const encodeFounders = (founders: readonly Founder[]): Uint8Array =>
  founders.length < 2 ? new Uint8Array(0) : utf8.encode.encode(JSON.stringify({ members: founders }))

export const decodeFounders = (data: Uint8Array): readonly Founder[] =>
  // A decoder takes no shared memory.
  data.length === 0 ? [] : JSON.parse(utf8.decode.decode(data.slice())).members

/** The configuration of a cluster that is one member. */
export const alone = (self: MemberId): Configuration => ({ ...emptyConfiguration, voters: [self] })

/** Who votes after entry 1, in the log of `self`. */
export function foundingConfiguration(data: Uint8Array, self: MemberId): Configuration {
  const ids = decodeFounders(data).map(({ id }) => id)
  return ids.length === 0 ? alone(self) : { ...emptyConfiguration, voters: ids.sort() }
}
