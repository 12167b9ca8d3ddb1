/** Data sources: where a machine gets its document and its platform's metadata. docs/rules/cloud-config.md §10. */
import { existsSync, readFileSync } from 'node:fs'
import type { Addresses } from '@cluster/cloud-config'
import { isJsonObject, type JsonObject, type JsonValue } from '@cluster/go-text'
import type { Get } from './get.ts'

export type UserData = {
  readonly document: Uint8Array
  readonly hostname?: string | undefined
  /** SSH keys for the user `core`. */
  readonly keys?: readonly string[] | undefined
  readonly addresses?: Addresses | undefined
}

/** A data source. `fetch` returns `undefined` while the source is unavailable. */
export type Source = {
  readonly name: string
  /** A local source is available at once or never, so it is not retried. */
  readonly isLocal?: true
  readonly fetch: (get: Get) => Promise<UserData | undefined>
}

const nothing = new Uint8Array()
const utf8 = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes)

const json = (text: string): JsonObject => {
  const value: JsonValue = text === '' ? {} : JSON.parse(text)
  return isJsonObject(value) ? value : {}
}
const textAt = (value: JsonValue | undefined, ...path: readonly (string | number)[]): string | undefined => {
  let at: JsonValue | undefined = value
  for (const part of path) {
    at = Array.isArray(at) && typeof part === 'number' ? at[part] : isJsonObject(at) ? at[String(part)] : undefined
  }
  return typeof at === 'string' && at !== '' ? at : undefined
}
const textsIn = (value: JsonValue | undefined): readonly string[] =>
  (Array.isArray(value) ? value : isJsonObject(value) ? Object.values(value) : []).filter(
    (one) => typeof one === 'string',
  )

const slashed = (url: string): string => (url.endsWith('/') ? url : `${url}/`)

export const fromFile = (path: string): Source => ({
  name: `file ${path}`,
  isLocal: true,
  fetch: async () => (existsSync(path) ? { document: readFileSync(path) } : undefined),
})

export const fromUrl = (url: string): Source => ({
  name: url,
  fetch: async (get) => ({ document: (await get(url, { isRequired: true })) ?? nothing }),
})

export const fromConfigDrive = (drive: string): Source => ({
  name: `config drive ${drive}`,
  fetch: async () => {
    const folder = `${drive}/openstack/latest`
    if (!existsSync(folder)) return undefined
    const read = (file: string): Uint8Array =>
      existsSync(`${folder}/${file}`) ? readFileSync(`${folder}/${file}`) : nothing
    const known = json(utf8(read('meta_data.json')))
    return { document: read('user_data'), hostname: textAt(known, 'hostname'), keys: textsIn(known['public_keys']) }
  },
})

export const fromEc2 = (url: string): Source => ({
  name: `EC2 metadata ${url}`,
  fetch: async (get) => {
    const base = `${slashed(url)}2009-04-04/`
    const ask = async (path: string): Promise<string> => utf8(await get(`${base}${path}`)).trim()
    const document = (await get(`${base}user-data`)) ?? nothing
    const names = (await ask('meta-data/public-keys')).split('\n').filter((line) => line.includes('='))
    const keys = await Promise.all(
      names.map((line) => ask(`meta-data/public-keys/${line.slice(0, line.indexOf('='))}/openssh-key`)),
    )
    const [hostname] = (await ask('meta-data/hostname')).split(' ')
    const addresses = {
      private_ipv4: await ask('meta-data/local-ipv4'),
      public_ipv4: await ask('meta-data/public-ipv4'),
    }
    return { document, hostname: hostname || undefined, keys, addresses }
  },
})

export const fromGce = (url: string): Source => ({
  name: `GCE metadata ${url}`,
  fetch: async (get) => {
    const base = `${slashed(url)}computeMetadata/v1/instance/`
    const headers = { 'Metadata-Flavor': 'Google' }
    const ask = async (path: string): Promise<string> => utf8(await get(`${base}${path}`, { headers })).trim()
    return {
      document: (await get(`${base}attributes/user-data`, { headers })) ?? nothing,
      hostname: (await ask('hostname')) || undefined,
      addresses: {
        private_ipv4: await ask('network-interfaces/0/ip'),
        public_ipv4: await ask('network-interfaces/0/access-configs/0/external-ip'),
      },
    }
  },
})

export const fromDigitalOcean = (url: string): Source => ({
  name: `DigitalOcean metadata ${url}`,
  fetch: async (get) => {
    const known = json(utf8(await get(`${slashed(url)}metadata/v1.json`)))
    const address = (side: string, kind: string): string | undefined =>
      textAt(known, 'interfaces', side, 0, kind, 'ip_address')
    return {
      document: (await get(`${slashed(url)}metadata/v1/user-data`)) ?? nothing,
      hostname: textAt(known, 'hostname'),
      keys: textsIn(known['public_keys']),
      addresses: {
        public_ipv4: address('public', 'ipv4'),
        public_ipv6: address('public', 'ipv6'),
        private_ipv4: address('private', 'ipv4'),
        private_ipv6: address('private', 'ipv6'),
      },
    }
  },
})

export const fromPacket = (url: string): Source => ({
  name: `Packet metadata ${url}`,
  fetch: async (get) => {
    const known = json(utf8(await get(`${slashed(url)}metadata`)))
    const network = known['network']
    const list = isJsonObject(network) ? network['addresses'] : undefined
    const address = (isPublic: boolean, family: number): string | undefined =>
      (Array.isArray(list) ? list : [])
        .filter(isJsonObject)
        .filter((one) => one['public'] === isPublic && one['address_family'] === family)
        .map((one) => textAt(one, 'address'))[0]
    return {
      document: (await get(`${slashed(url)}userdata`)) ?? nothing,
      hostname: textAt(known, 'hostname'),
      keys: textsIn(known['ssh_keys']),
      addresses: {
        public_ipv4: address(true, 4),
        public_ipv6: address(true, 6),
        private_ipv4: address(false, 4),
        private_ipv6: address(false, 6),
      },
    }
  },
})

/** The source at the URL in `cloud-config-url=` on the kernel command line. */
export const fromKernel = (commandLine: string): Source => ({
  name: 'kernel command line',
  isLocal: true,
  fetch: async (get) => {
    const words = [...commandLine.matchAll(/(?:^|\s)cloud[-_]config[-_]url=(\S+)/g)]
    const url = words.at(-1)?.[1]
    return url === undefined ? undefined : await fromUrl(url).fetch(get)
  },
})
