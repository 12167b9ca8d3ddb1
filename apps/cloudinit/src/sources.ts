/** Data sources: where a machine gets its document and its platform's metadata. docs/rules/cloud-config.md §10. */
import { existsSync, readFileSync } from 'node:fs'
import type { MachineAddresses } from '@cluster/cloud-config'
import * as v from 'valibot'
import type { HttpGet } from './http-get.ts'

export type UserData = {
  readonly document: Uint8Array
  readonly hostname?: string | undefined
  /** SSH keys for the user `core`. */
  readonly keys?: readonly string[] | undefined
  readonly addresses?: MachineAddresses | undefined
}

/** A data source. `fetch` returns `undefined` while the source is unavailable. */
export type DataSource = {
  readonly name: string
  /** A local source is available at once or never, so it is not retried. */
  readonly isLocal?: true
  readonly fetch: (get: HttpGet) => Promise<UserData | undefined>
}

const nothing: Uint8Array = new Uint8Array()
const utf8 = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes)

// Metadata is read leniently: a field that is missing or has another type counts as not set.
const lenient = <Schema extends v.GenericSchema>(schema: Schema) => v.fallback(v.optional(schema), undefined)
const text = lenient(v.pipe(v.string(), v.nonEmpty()))

/** Schema of SSH keys, given as an object or an array. `v.record` accepts both: array indexes count as keys. */
const sshKeys = v.pipe(
  v.fallback(v.record(v.string(), lenient(v.string())), {}),
  v.transform((byName) => Object.values(byName).filter((key) => key !== undefined)),
)

const openStackMetadata = v.object({ hostname: text, public_keys: v.optional(sshKeys, {}) })

const dropletAddress = lenient(v.object({ ip_address: text }))
const dropletInterfaces = lenient(v.array(lenient(v.object({ ipv4: dropletAddress, ipv6: dropletAddress }))))
const digitalOceanMetadata = v.object({
  ...openStackMetadata.entries,
  interfaces: lenient(v.object({ public: dropletInterfaces, private: dropletInterfaces })),
})

const packetAddress = lenient(v.object({ public: v.boolean(), address_family: v.number(), address: text }))
const packetMetadata = v.object({
  hostname: text,
  ssh_keys: v.optional(sshKeys, {}),
  network: lenient(v.object({ addresses: v.array(packetAddress) })),
})

/** Parses a metadata document. A missing one, or one that is no object, sets nothing. @throws if it is not JSON */
function parseMetadata<Schema extends v.GenericSchema>(schema: Schema, bytes = nothing): v.InferOutput<Schema> {
  const parsed = v.safeParse(schema, JSON.parse(utf8(bytes) || '{}'))
  return parsed.success ? parsed.output : v.parse(schema, {})
}

const slashed = (url: string): string => (url.endsWith('/') ? url : `${url}/`)

export const createFileSource = (path: string): DataSource => ({
  name: `file ${path}`,
  isLocal: true,
  fetch: async () => (existsSync(path) ? { document: readFileSync(path) } : undefined),
})

export const createUrlSource = (url: string): DataSource => ({
  name: url,
  fetch: async (get) => ({ document: (await get(url, { isRequired: true })) ?? nothing }),
})

export const createConfigDriveSource = (drive: string): DataSource => ({
  name: `config drive ${drive}`,
  fetch: async () => {
    const folder = `${drive}/openstack/latest`
    if (!existsSync(folder)) return undefined
    const read = (file: string): Uint8Array =>
      existsSync(`${folder}/${file}`) ? readFileSync(`${folder}/${file}`) : nothing
    const { hostname, public_keys: keys } = parseMetadata(openStackMetadata, read('meta_data.json'))
    return { document: read('user_data'), hostname, keys }
  },
})

export const createEc2Source = (url: string): DataSource => ({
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

export const createGceSource = (url: string): DataSource => ({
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

export const createDigitalOceanSource = (url: string): DataSource => ({
  name: `DigitalOcean metadata ${url}`,
  fetch: async (get) => {
    const known = parseMetadata(digitalOceanMetadata, await get(`${slashed(url)}metadata/v1.json`))
    const address = (side: 'public' | 'private', family: 'ipv4' | 'ipv6') =>
      known.interfaces?.[side]?.[0]?.[family]?.ip_address
    return {
      document: (await get(`${slashed(url)}metadata/v1/user-data`)) ?? nothing,
      hostname: known.hostname,
      keys: known.public_keys,
      addresses: {
        public_ipv4: address('public', 'ipv4'),
        public_ipv6: address('public', 'ipv6'),
        private_ipv4: address('private', 'ipv4'),
        private_ipv6: address('private', 'ipv6'),
      },
    }
  },
})

export const createPacketSource = (url: string): DataSource => ({
  name: `Packet metadata ${url}`,
  fetch: async (get) => {
    const { hostname, ssh_keys: keys, network } = parseMetadata(packetMetadata, await get(`${slashed(url)}metadata`))
    const address = (isPublic: boolean, family: number): string | undefined =>
      network?.addresses.find((entry) => entry?.public === isPublic && entry.address_family === family)?.address
    return {
      document: (await get(`${slashed(url)}userdata`)) ?? nothing,
      hostname,
      keys,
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
export const createKernelCmdlineSource = (commandLine: string): DataSource => ({
  name: 'kernel command line',
  isLocal: true,
  fetch: async (get) => {
    const words = [...commandLine.matchAll(/(?:^|\s)cloud[-_]config[-_]url=(\S+)/g)]
    const url = words.at(-1)?.[1]
    return url === undefined ? undefined : await createUrlSource(url).fetch(get)
  },
})
