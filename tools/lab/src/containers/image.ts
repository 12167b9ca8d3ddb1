/**
 * Container images made of plain files, without docker: a gzipped tar per layer, a configuration and a manifest, all
 * named by their digests. `registry.ts` serves the folder.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { gzipSync } from 'node:zlib'

const docker = 'application/vnd.docker'
const oci = 'application/vnd.oci.image'
const architecture = process.arch === 'x64' ? 'amd64' : process.arch

/** A reference to a blob in the image registry. */
type Blob = { readonly digest: string; readonly size: number }

export type Layer = Blob & {
  /** The digest of the uncompressed tar. */
  readonly diffId: string
}

/** The `config` section of a docker image. */
export type ImageConfig = {
  readonly Env?: readonly string[]
  readonly Entrypoint?: readonly string[]
  readonly Cmd?: readonly string[]
  readonly ExposedPorts?: Readonly<Record<string, object>>
  readonly Volumes?: Readonly<Record<string, object>>
  readonly StopSignal?: string
  /** Durations are in nanoseconds. */
  readonly Healthcheck?: { readonly Test: readonly string[]; readonly Interval: number }
}

/** Stores the files of a folder as a layer. The same files give the same layer. */
export function storeLayer(store: string, folder: string): Layer {
  const args = ['-C', folder, '--sort=name', '--mtime=@0', '--owner=0', '--group=0', '--numeric-owner', '-c', '.']
  const tar = execFileSync('tar', args, { maxBuffer: 256 * 1024 * 1024 })
  return { ...storeBlob(store, gzipSync(tar, { level: 1 })), diffId: digestOf(tar) }
}

/** Stores an image under its full repository name, such as `library/busybox`, with the tag `latest`. */
export function storeImage(store: string, name: string, layers: readonly Layer[], config: ImageConfig): void {
  const rootfs = { type: 'layers', diff_ids: layers.map(({ diffId }) => diffId) }
  const history = layers.map(() => ({ created_by: 'files' }))
  const text = JSON.stringify({ architecture, os: 'linux', config, rootfs, history })
  const manifest = storeBlob(
    store,
    Buffer.from(
      JSON.stringify({
        schemaVersion: 2,
        mediaType: `${docker}.distribution.manifest.v2+json`,
        config: { mediaType: `${docker}.container.image.v1+json`, ...storeBlob(store, Buffer.from(text)) },
        layers: layers.map(({ digest, size }) => ({
          mediaType: `${docker}.image.rootfs.diff.tar.gzip`,
          digest,
          size,
        })),
      }),
    ),
  )
  writeFileSync(tagPath(store, name), manifest.digest)
}

/**
 * Moves `NAME:latest` to an OCI copy of the lab's nginx that has `VERSION` in its environment, and returns its digest.
 *
 * @param form `index`: the tag names an index of two architectures
 */
export function storeVersion(store: string, name: string, version: string, form: 'index' | 'manifest'): string {
  const read = (digest: string) => JSON.parse(readFileSync(`${store}/${digest}`, 'utf8'))
  const put = (mediaType: string, value: object) => ({
    mediaType,
    ...storeBlob(store, Buffer.from(JSON.stringify(value))),
  })
  const putManifest = (kind: string, fields: object) =>
    put(`${oci}.${kind}.v1+json`, { schemaVersion: 2, mediaType: `${oci}.${kind}.v1+json`, ...fields })
  const base = read(readFileSync(tagPath(store, 'library/nginx'), 'utf8'))
  const layers = base.layers.map((layer: Blob) => ({ ...layer, mediaType: `${oci}.layer.v1.tar+gzip` }))
  const image = read(base.config.digest)
  image.config.Env.push(`VERSION=${version}`)
  const manifestFor = (architecture: string) => ({
    ...putManifest('manifest', { config: put(`${oci}.config.v1+json`, { ...image, architecture }), layers }),
    platform: { architecture, os: 'linux' },
  })
  const own = manifestFor(architecture)
  const { digest } = form === 'index' ? putManifest('index', { manifests: [manifestFor('s390x'), own] }) : own
  writeFileSync(tagPath(store, name), digest)
  return digest
}

const tagPath = (store: string, name: string): string => `${store}/${encodeURIComponent(`${name}:latest`)}`

function storeBlob(store: string, data: Buffer): Blob {
  const digest = digestOf(data)
  writeFileSync(`${store}/${digest}`, data)
  return { digest, size: data.length }
}

const digestOf = (data: Buffer): string => `sha256:${createHash('sha256').update(data).digest('hex')}`
