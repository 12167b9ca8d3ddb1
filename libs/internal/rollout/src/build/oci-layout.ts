/** Reads an image from a directory. Rules: the OCI image specification 1.1, "Image Layout". */
import { err, ok, type Result, tryOrUndefined } from '@cluster/prelude'
import * as v from 'valibot'
import type { SourceEntry, SourceTree } from './source-tree.ts'

const descriptorSchema = v.object({
  mediaType: v.optional(v.string()),
  digest: v.pipe(v.string(), v.regex(/^sha256:[0-9a-f]{64}$/)),
  size: v.number(),
  platform: v.optional(v.object({ os: v.string() })),
})
const indexSchema = v.object({ manifests: v.array(descriptorSchema) })
const nameKey = 'org.opencontainers.image.ref.name'
const annotations = v.nullish(v.object({ [nameKey]: v.optional(v.string()) }))
const layoutIndexSchema = v.object({ manifests: v.array(v.object({ ...descriptorSchema.entries, annotations })) })
const manifestSchema = v.object({ config: descriptorSchema, layers: v.array(descriptorSchema) })
/** The fields of an image's configuration that are used here. */
export const ociConfigSchema = v.object({
  architecture: v.string(),
  os: v.string(),
  rootfs: v.object({ diff_ids: v.array(v.string()) }),
})

/** A reference to a blob. `size` is in bytes. */
export type OciDescriptor = v.InferOutput<typeof descriptorSchema>

/** The image for one platform. `diffIds` are the digests of its layers without compression. */
export type OciImage = v.InferOutput<typeof manifestSchema> & {
  readonly architecture: string
  readonly os: string
  readonly diffIds: readonly string[]
}

export type OciLayout = {
  /** One for each platform. */
  readonly images: readonly OciImage[]
  /** The files that these need, by their path in the tree. A blob has the SHA-256 that its content must have. */
  readonly files: ReadonlyMap<string, { readonly entry: SourceEntry; readonly sha256?: string | undefined }>
}

/** The path of a blob in its layout. */
export const blobPathOf = ({ digest }: Pick<OciDescriptor, 'digest'>): string => `blobs/${digest.replace(':', '/')}`

/** The directory of the layout that a path is a blob of, with a slash at its end; `undefined` for another path. */
export const imageDirectoryOf = (path: string): string | undefined =>
  /^(.+\/)blobs\/sha256\/[0-9a-f]{64}$/.exec(path)?.[1]

/** An `index.json` with one image: podman runs no other without a tag. */
function indexOf({ mediaType, digest, size }: OciDescriptor): SourceEntry {
  const bytes = new TextEncoder().encode(JSON.stringify({ schemaVersion: 2, manifests: [{ mediaType, digest, size }] }))
  return { kind: 'file', sizeBytes: bytes.length, read: () => ok(bytes) }
}

/** Registries refuse larger manifests. */
const jsonBytesMax = 4 * 1024 * 1024
const platformsMax = 64

/**
 * Reads the indexes, manifests and configurations, and checks that each blob is there with its size. Layers are not read.
 *
 * @param prefix the directory in the tree, with a slash at its end; `''` for the tree itself
 * @returns on failure what is wrong, as a clause
 */
export function readOciLayout(tree: SourceTree, prefix: string): Result<OciLayout, string> {
  const files = new Map<string, { entry: SourceEntry; sha256?: string | undefined }>()
  function take(name: string, blob?: OciDescriptor) {
    const entry = tree.get(prefix + name)
    if (entry?.kind !== 'file') return err(entry?.kind === 'unusable' ? `${name}: ${entry.why}` : `${name} is missing`)
    if (blob !== undefined && blob.size !== entry.sizeBytes)
      return err(`${name} has ${entry.sizeBytes} bytes instead of ${blob.size}`)
    files.set(prefix + name, { entry, sha256: blob?.digest.slice('sha256:'.length) })
    return ok(entry)
  }
  function parse<Value>(schema: v.GenericSchema<unknown, Value>, from: OciDescriptor | string): Result<Value, string> {
    const name = typeof from === 'string' ? from : blobPathOf(from)
    const entry = take(name, typeof from === 'string' ? undefined : from)
    if (!entry.ok) return entry
    const bytes = entry.value.sizeBytes > jsonBytesMax ? ok(new Uint8Array()) : entry.value.read()
    if (!bytes.ok) return err(`${name}: ${bytes.error.why}`)
    const parsed = v.safeParse(
      schema,
      tryOrUndefined(() => JSON.parse(new TextDecoder().decode(bytes.value))),
    )
    return parsed.success ? ok(parsed.output) : err(`${name} is not valid`)
  }
  function readImage({ config, layers }: v.InferOutput<typeof manifestSchema>): Result<OciImage, string> {
    const parsed = parse(ociConfigSchema, config)
    if (!parsed.ok) return parsed
    for (const layer of layers) {
      const taken = take(blobPathOf(layer), layer)
      if (!taken.ok) return taken
    }
    const { architecture, os, rootfs } = parsed.value
    return ok({ config, layers, architecture, os, diffIds: rootfs.diff_ids })
  }

  const marker = take('oci-layout')
  const index = marker.ok ? parse(layoutIndexSchema, 'index.json') : marker
  if (!index.ok) return index
  // podman and skopeo add to an index, and only take the name from the old image. buildx lists an image for each tag.
  const listed = index.value.manifests
  const named = listed.filter((each) => each.annotations?.[nameKey])
  // An image without a name after the named one may be the newer of them.
  const top = listed.at(-1)
  if (top === undefined || (named.length > 0 ? named : listed).some(({ digest }) => digest !== top.digest))
    return err(`index.json lists ${listed.length} images instead of one`)
  if (listed.length > 1) files.set(`${prefix}index.json`, { entry: indexOf(top) })
  const root = parse(v.union([indexSchema, manifestSchema]), top)
  if (!root.ok) return root
  // `docker save` keeps the index of all platforms, but only the blobs that were pulled. Attestations are "unknown".
  const isPresent = (each: OciDescriptor) => each.platform?.os !== 'unknown' && tree.get(prefix + blobPathOf(each))
  const manifests =
    'manifests' in root.value
      ? root.value.manifests
          .slice(0, platformsMax)
          .filter(isPresent)
          .map((each) => parse(manifestSchema, each))
      : [ok(root.value)]
  const images: OciImage[] = []
  for (const manifest of manifests) {
    const image = manifest.ok ? readImage(manifest.value) : manifest
    if (!image.ok) return image
    images.push(image.value)
  }
  return images.length === 0 ? err('the image of each platform is missing') : ok({ images, files })
}
