/** The network configuration that all hosts share: the first host writes it, and the others must agree with it. */
import { SubnetError } from '../errors.ts'
import { formatIp4, formatNet4, parseNet4 } from '../ip-net.ts'
import { type NetworkConfig, parseNetworkConfig } from '../network-config.ts'
import type { StoreCall } from './store-call.ts'

type WantedNetwork = { readonly network?: string | undefined; readonly subnetLength?: number | undefined }

/**
 * Reads the configuration, or writes it if the store has none. Returns `undefined` if another host wrote one meanwhile.
 * @throws SubnetError `subnet/bad-network`, `subnet/config-mismatch`; KvError
 */
export async function readOrCreateConfig(
  { kv, keyspace, signal }: StoreCall,
  { network, subnetLength }: WantedNetwork,
): Promise<NetworkConfig | undefined> {
  const wanted = network === undefined ? undefined : parseNet4(network)
  if (network !== undefined && wanted === undefined)
    throw badNetwork(`network ${JSON.stringify(network)} is not an IPv4 network`, 'write it as 10.5.0.0/16')
  const stored = await kv.get(keyspace.config, signal)
  if (stored === undefined) {
    if (wanted === undefined)
      throw badNetwork(`network is missing, and the store has no ${keyspace.config}`, "pass network: '10.5.0.0/16'")
    // flannel skips the first subnet, whose first address its tunnel devices use. The backend alloc has no device.
    const fields = { Network: formatNet4(wanted), SubnetMin: formatIp4(wanted.ip), Backend: { Type: 'alloc' } }
    const subject = subnetLength === undefined ? `network ${network}` : `subnetLength ${subnetLength} in ${network}`
    const hint = 'subnetLength must be at most 30, and at least the length of the network plus 2'
    const config = parseConfig(JSON.stringify({ ...fields, SubnetLen: subnetLength }), subject, hint)
    // The length is always written, because flannel's releases have different defaults.
    const text = JSON.stringify({ ...fields, SubnetLen: config.subnetLength })
    const put = await kv.put(keyspace.config, text, { onlyIf: { kind: 'absent' }, signal })
    return put.ok ? config : undefined
  }
  const config = parseConfig(stored.value, keyspace.config)
  const found = formatNet4(config.network)
  const isSameNetwork = wanted === undefined || formatNet4(wanted) === found
  if (isSameNetwork && (subnetLength ?? config.subnetLength) === config.subnetLength) return config
  const message = `${keyspace.config} has the network ${found} with subnets of length ${config.subnetLength}`
  const hint = 'pass these values as network and subnetLength, or choose another prefix for another network'
  throw new SubnetError('subnet/config-mismatch', message, { hint })
}

function parseConfig(text: string, subject: string, hint?: string): NetworkConfig {
  const parsed = parseNetworkConfig(text)
  if (!parsed.ok) throw badNetwork(`${subject}: ${parsed.error.message}`, hint ?? parsed.error.hint)
  const { config } = parsed.value
  if (config.enableIpv4 && config.ipv6 === undefined) return config
  throw badNetwork(`${subject}: only IPv4 networks are supported`, 'remove EnableIPv4 and EnableIPv6')
}

const badNetwork = (message: string, hint: string) => new SubnetError('subnet/bad-network', message, { hint })
