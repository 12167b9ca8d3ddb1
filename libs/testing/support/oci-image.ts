/** OCI image layouts for tests. Their layers are texts, so no engine can run them. */
import { createHash } from 'node:crypto'

type OciImageOptions = {
  readonly layers?: readonly string[]
  /** `OS/ARCHITECTURE`. With several, the layout has an index of them. */
  readonly platforms?: readonly string[]
}

const digestOf = (text: string): string => `sha256:${createHash('sha256').update(text).digest('hex')}`

/** The path of the blob with this content. */
export const ociBlobPath = (directory: string, text: string): string =>
  `${directory}/blobs/${digestOf(text).replace(':', '/')}`

/** The files of a layout in `directory`, by path. */
export function createOciImage(
  directory: string,
  { layers = ['base', 'program'], platforms = ['linux/amd64'] }: OciImageOptions = {},
): Record<string, string> {
  const files = { [`${directory}/oci-layout`]: '{"imageLayoutVersion":"1.0.0"}' }
  const store = (content: string | object) => {
    const text = typeof content === 'string' ? content : JSON.stringify(content)
    files[ociBlobPath(directory, text)] = text
    return { digest: digestOf(text), size: text.length }
  }
  const manifests = platforms.map((platform) => {
    const [os, architecture] = platform.split('/')
    const config = store({ os, architecture, rootfs: { diff_ids: layers.map(digestOf) } })
    return { ...store({ config, layers: layers.map(store) }), platform: { os, architecture } }
  })
  const top = manifests.length === 1 ? manifests : [store({ manifests })]
  return { ...files, [`${directory}/index.json`]: JSON.stringify({ manifests: top }) }
}
