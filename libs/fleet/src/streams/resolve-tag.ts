/** The stream on which a machine pulls a tag, and sends its digest. */

import { createKeyedSerialQueue, valueOr } from '@cluster/prelude/internal'
import type { ContainerImage, TagResolution } from '@cluster/unit-manager'
import * as v from 'valibot'
import { createSecretMask, findSecretTexts } from '../agent/secret-mask.ts'
import type { SecretSets } from '../agent/secret-sets.ts'
import { blob as base64 } from '../registry/application-codecs.ts'
import { sanitizedLineSchema, sanitizeLine } from '../registry/stored-value.ts'
import type { StreamHub } from './hub.ts'
import { type RequestOf, receiveReply } from './protocol.ts'

export type ResolveTag = (image: ContainerImage) => Promise<TagResolution>

const resolutionSchema = v.variant('kind', [
  v.object({ kind: v.literal('resolved'), digest: v.pipe(v.string(), v.regex(/^sha256:[\da-f]{64}$/)) }),
  v.object({ kind: v.literal('failed'), text: sanitizedLineSchema, isPresent: v.boolean(), isDenied: v.boolean() }),
  v.object({ kind: v.literal('no-engine') }),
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
export function createTagResolver(resolve: ResolveTag | undefined, { withLogin }: Pick<SecretSets, 'withLogin'>) {
  const enqueue = createKeyedSerialQueue()
  return (request: RequestOf<'resolve-tag'>): Promise<TagResolution> =>
    enqueue(request.image, async () => {
      const { client, image, login } = request
      if (resolve === undefined) return { kind: 'no-engine' }
      if (login === undefined) return masked(await resolve({ client, image }), [])
      const value = valueOr(base64.decode(login.base64), new Uint8Array())
      const found = await withLogin(login.name, value, (loginDirectory) => resolve({ client, image, loginDirectory }))
      return masked(found, findSecretTexts(value))
    })
}

const masked = (resolution: TagResolution, texts: readonly string[]): TagResolution =>
  resolution.kind === 'failed'
    ? { ...resolution, text: sanitizeLine(createSecretMask(texts)(resolution.text)) }
    : resolution
