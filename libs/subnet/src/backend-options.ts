/** The options of a backend, from the Backend object of the network configuration (docs/rules/flannel.md §2). */
import { foldGoFieldName } from '@cluster/go-text'
import type { JsonValue } from '@cluster/prelude'
import { err, excerpt, ok, type Result } from '@cluster/prelude'
import type { ConfigProblem } from './config-fields.ts'
import type { NetworkConfig } from './network-config.ts'

/** Options of the udp backend, which tunnels packets through a TUN device and this process. */
export type UdpOptions = { readonly type: 'udp'; readonly port: number }

/** Options of the vxlan backend, where the kernel encapsulates the packets. */
export type VxlanOptions = {
  readonly type: 'vxlan'
  /** 0 to 2^24 - 1; the device is `flannel.VNI`. */
  readonly vni: number
  /** The UDP port of the vxlan device; 0 selects the kernel's default, 8472. */
  readonly port: number
  readonly gbp: boolean
  /** Use plain routes instead of the tunnel for peers on the same link. */
  readonly directRouting: boolean
  readonly learning: boolean
  /** Overrides the MTU of the external interface. */
  readonly mtu?: number
}

/** The host-gw backend, which routes through the other machines, has no options. */
export type HostGwOptions = { readonly type: 'host-gw' }

/** The alloc backend, which only allocates subnets, has no options. */
export type AllocBackendOptions = { readonly type: 'alloc' }

/** The options of each backend in the network configuration. */
export type BackendOptions = UdpOptions | VxlanOptions | HostGwOptions | AllocBackendOptions

/** The supported backends. */
export const backendTypes = ['alloc', 'host-gw', 'udp', 'vxlan'] as const

/** Backends of the original flannel that are not supported. */
const elsewhere = ['ali-vpc', 'aws-vpc', 'extension', 'gce', 'ipip', 'ipsec', 'tencent-vpc', 'wireguard']

/**
 * Parses the options of the configured backend, and fills in defaults.
 * @returns `bad-backend` for an unknown or unsupported type, or an invalid option. Unknown options are ignored, as in
 *   the original flannel.
 */
export function parseBackendOptions(
  config: Pick<NetworkConfig, 'backend' | 'backendType'>,
): Result<BackendOptions, ConfigProblem> {
  const type = config.backendType.toLowerCase()
  const option = optionReader(config)
  switch (type) {
    case 'alloc':
    case 'host-gw':
      return ok({ type })
    case 'udp': {
      const port = option.number('Port', 8285, { min: 1, max: 65_535 })
      return option.finish({ type, port })
    }
    case 'vxlan': {
      const mtu = option.number('MTU', 0, { min: 0, max: 65_535 })
      return option.finish({
        type,
        vni: option.number('VNI', 1, { min: 0, max: 2 ** 24 - 1 }),
        port: option.number('Port', 0, { min: 0, max: 65_535 }),
        gbp: option.flag('GBP'),
        directRouting: option.flag('DirectRouting'),
        learning: option.flag('Learning'),
        ...(mtu === 0 ? {} : { mtu }),
      })
    }
    default:
      return unknownType(config.backendType, type)
  }
}

function unknownType(written: string, type: string): Result<never, ConfigProblem> {
  const message = elsewhere.includes(type)
    ? `backend type ${type} is known to flanneld, but not offered here`
    : `unknown backend type: ${written === '' ? '(none given)' : excerpt(written)}`
  return err({ kind: 'bad-backend', message, hint: `set Backend.Type to one of ${backendTypes.join(', ')}` })
}

/** Reads options by case-insensitive name. `finish` returns the first error, if there was one. */
function optionReader({ backend, backendType }: Pick<NetworkConfig, 'backend' | 'backendType'>) {
  let problem: ConfigProblem | undefined
  const complain = (name: string, expected: string, found: JsonValue): void => {
    problem ??= {
      kind: 'bad-backend',
      message: `error decoding Backend property of config: ${name} of ${backendType} must be ${expected}, found ${excerpt(JSON.stringify(found))}`,
      hint: `correct ${name} in Backend, or leave it out`,
    }
  }
  const given = (name: string): JsonValue | undefined => {
    // Option names are case-insensitive, and the last duplicate wins. A null value counts as not set.
    const found = Object.entries(backend).findLast(
      ([key, value]) => foldGoFieldName(key) === foldGoFieldName(name) && value !== null,
    )
    return found?.[1]
  }
  return {
    number: (name: string, otherwise: number, { min, max }: { readonly min: number; readonly max: number }): number => {
      const value = given(name)
      if (value === undefined) return otherwise
      if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value
      complain(name, `a whole number from ${min} to ${max}`, value)
      return otherwise
    },
    flag: (name: string): boolean => {
      const value = given(name)
      if (value === undefined || typeof value === 'boolean') return value ?? false
      complain(name, 'true or false', value)
      return false
    },
    finish: (options: BackendOptions): Result<BackendOptions, ConfigProblem> =>
      problem === undefined ? ok(options) : err(problem),
  }
}
