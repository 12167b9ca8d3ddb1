/** The stream on which a machine pulls a tag, and sends its digest. */

import { createKeyedSerialQueue, valueOr } from '@cluster/prelude'
import type { ContainerImage, TagResolution } from '@cluster/unit-manager'
import * as v from 'valibot'
import { blob as base64 } from '../registry/application-codecs.ts'
import { sanitizedLineSchema, sanitizeLine } from '../registry/stored-value.ts'
import type { StreamHub } from './hub.ts'
import { type RequestOf, receiveReply } from './protocol.ts'

export type ResolveTag = (image: ContainerImage) => Promise<TagResolution>

/** Keeps a login in this machine's memory while `work` runs. */
export type LoginKeeper = {
  readonly withLogin: <T>(
    name: string,
    value: Uint8Array,
    work: (loginDirectory: string, mask: (text: string) => string) => Promise<T>,
  ) => Promise<T>
}

const resolutionSchema = v.variant('kind', [
  v.object({ kind: v.literal('resolved'), digest: v.pipe(v.string(), v.regex(/^sha256:[\da-f]{64}$/)) }),
  v.object({ kind: v.literal('failed'), text: sanitizedLineSchema, isPresent: v.boolean(), isDenied: v.boolean() }),
  v.object({ kind: v.literal('no-engine') }),
  v.object({ kind: v.literal('no-systemd') }),
])

/** A member's side. @throws FleetError `fleet/stream` */
export async function requestResolution(
  streams: Pick<StreamHub, 'open'>,
  machine: string,
  image: ContainerImage,
  secret: { readonly name: string; readonly value: Uint8Array } | undefined,
  signal: AbortSignal,
): Promise<TagResolution> {
  const login = secret && { name: secret.name, base64: base64.encode(secret.value) }
  const stream = await streams.open(machine, { kind: 'resolve-tag', ...image, login }, signal)
  return await receiveReply(stream, resolutionSchema).finally(stream.close)
}

/** A machine's side. A pull goes on when its stream has closed, because the machine's tag must be put back after it. */
export function createTagResolver(resolve: ResolveTag | undefined, { withLogin }: LoginKeeper) {
  const enqueue = createKeyedSerialQueue()
  return (request: RequestOf<'resolve-tag'>): Promise<TagResolution> =>
    enqueue(request.image, async () => {
      const { client, image, login } = request
      if (resolve === undefined) return { kind: 'no-engine' }
      const work = async (loginDirectory?: string, mask = (text: string) => text): Promise<TagResolution> => {
        const found = await resolve({ client, image, loginDirectory })
        return found.kind === 'failed' ? { ...found, text: sanitizeLine(mask(found.text)) } : found
      }
      if (login === undefined) return await work()
      return await withLogin(login.name, valueOr(base64.decode(login.base64), new Uint8Array()), work)
    })
}
