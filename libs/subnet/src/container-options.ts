/**
 * Renders the settings that put containers into this machine's subnet: for docker as `mk-docker-opts.sh` does
 * (docs/rules/flannel.md §10), for podman, and for systemd-nspawn through systemd-networkd.
 */
import { err, excerpt, ok, type Result } from '@cluster/prelude'
import { formatNet4, formatNet6, parseNet4 } from './ip-net.ts'
import { gatewayIp4, gatewayIp6, type SubnetEnv } from './subnet-env.ts'

/** The flags of `mk-docker-opts.sh`. */
export type DockerFlags = {
  /** `-i`: print one variable for each option. Without `-i` and `-c`, both forms are printed. */
  readonly individual?: boolean
  /** `-c`: all options in one variable. */
  readonly combined?: boolean
  /** `-k`: the name of that variable, `DOCKER_OPTS`. */
  readonly combinedKey?: string
  /** `-m`: leave out `--ip-masq`, which old docker releases do not know. */
  readonly withoutIpMasq?: boolean
}

/**
 * Renders the output of `mk-docker-opts.sh`, byte for byte. A missing subnet is an error here; the script would write
 * empty options, and docker would start outside the overlay.
 * @param variables the variables of the subnet file; `undefined` if there is no file
 * @param environment the script's environment; options that are already set there are kept, in front
 * @returns a problem if FLANNEL_SUBNET is missing or invalid, if the MTU is invalid, or if FLANNEL_IPMASQ is neither
 *   true nor false
 */
export function renderDockerOptions(
  variables: ReadonlyMap<string, string> | undefined,
  { individual = false, combined = false, combinedKey = 'DOCKER_OPTS', withoutIpMasq = false }: DockerFlags = {},
  environment: Readonly<Record<string, string | undefined>> = {},
): Result<string, { readonly message: string; readonly hint: string }> {
  // The script sources the file, so its values override the environment.
  const variable = (name: string): string => variables?.get(name) ?? environment[name] ?? ''
  if (variable('FLANNEL_SUBNET') === '') {
    const message = 'FLANNEL_SUBNET is missing: no subnet is known for the containers'
    return err({ message, hint: 'start flanneld, which writes it' })
  }
  // Docker, or the shell that reads its options, would use an invalid value unchecked.
  for (const [name, isValid, expected] of variableRules) {
    const text = variable(name)
    if (text === '' || isValid(text) || (withoutIpMasq && name === 'FLANNEL_IPMASQ')) continue
    return err({ message: `Invalid value of ${name}: ${excerpt(text)}`, hint: `it must be ${expected}` })
  }
  const ipMasq = variable('FLANNEL_IPMASQ')

  const options = new Map<string, string>()
  for (const [name, value] of [...Object.entries(environment), ...(variables ?? [])])
    if (`${name}=${value ?? ''}`.includes('DOCKER_OPT_')) options.set(name, value ?? '')
  options.set('DOCKER_OPT_BIP', `--bip=${variable('FLANNEL_SUBNET')}`)
  if (variable('FLANNEL_MTU') !== '') options.set('DOCKER_OPT_MTU', `--mtu=${variable('FLANNEL_MTU')}`)
  // Either flannel or docker must masquerade, not both.
  if (!withoutIpMasq && ipMasq !== '') options.set('DOCKER_OPT_IPMASQ', `--ip-masq=${ipMasq === 'false'}`)
  const sorted = [...options].sort(([one], [other]) => (one < other ? -1 : 1))
  const before = variable(combinedKey)
  const all = [...(before === '' ? [] : [`${before} `]), ...sorted.map(([, value]) => value)]
  const joined = before === '' ? all.map((option) => ` ${option}`).join('') : all.join(' ')
  const lines = [
    ...(individual || !combined ? sorted.map(([name, value]) => `${name}="${value}"`) : []),
    ...(combined || !individual ? [`${combinedKey}="${joined}"`] : []),
  ]
  return ok(lines.map((line) => `${line}\n`).join(''))
}

/** The variables that become options of docker, with a check and a description of a valid value. */
const variableRules: readonly (readonly [name: string, isValid: (text: string) => boolean, expected: string])[] = [
  ['FLANNEL_SUBNET', (text) => parseNet4(text) !== undefined, 'an address and a length, such as 10.5.34.1/24'],
  ['FLANNEL_MTU', (text) => /^[1-9]\d{0,4}$/.test(text), 'a whole number, such as 1450'],
  ['FLANNEL_IPMASQ', (text) => text === 'true' || text === 'false', 'true or false'],
]

/** The names of the containers' bridge and network. */
export type ContainerNetworkNames = {
  /** The bridge device, at most 15 characters. */
  readonly bridge: string
  /** The network in podman. */
  readonly name: string
}

/** The default names of the bridge and of the podman network. */
export const defaultContainerNetwork: ContainerNetworkNames = { bridge: 'overlay0', name: 'overlay' }

/**
 * The arguments of the `podman` command that creates a network for this machine's subnet.
 *
 * If the overlay masquerades, podman must not. The network is then unmanaged: the bridge must already exist (see
 * `renderNspawnFiles`), and podman forwards no ports.
 */
export function podmanCreateArguments(
  env: SubnetEnv,
  { bridge, name }: ContainerNetworkNames = defaultContainerNetwork,
): readonly string[] {
  const { subnet, ipv6Subnet, mtu, ipMasq } = env
  return [
    'network',
    'create',
    '--driver=bridge',
    `--interface-name=${bridge}`,
    ...(subnet === undefined ? [] : [`--subnet=${formatNet4(subnet)}`, `--gateway=${gatewayIp4(subnet)}`]),
    ...(ipv6Subnet === undefined
      ? []
      : ['--ipv6', `--subnet=${formatNet6(ipv6Subnet)}`, `--gateway=${gatewayIp6(ipv6Subnet)}`]),
    `--opt=mtu=${mtu}`,
    ...(ipMasq ? ['--opt=mode=unmanaged'] : []),
    name,
  ]
}

/**
 * Renders /etc/containers/networks/podman.json, which replaces podman's default network so that containers need no
 * `--network`. podman manages that network, so it can publish ports. podman also masquerades, so other machines see
 * this machine's address instead of the container's.
 */
export function renderPodmanDefaultNetwork({ subnet, ipv6Subnet, mtu }: SubnetEnv): string {
  const network = {
    name: 'podman',
    // podman recognises its default network by this ID.
    id: '2f259bab93aaaaa2542ba43ef33eb990d0999ee1b9924b557b7be53c0b7a1bb9',
    driver: 'bridge',
    network_interface: 'podman0',
    subnets: [
      ...(subnet === undefined ? [] : [{ subnet: formatNet4(subnet), gateway: gatewayIp4(subnet) }]),
      ...(ipv6Subnet === undefined ? [] : [{ subnet: formatNet6(ipv6Subnet), gateway: gatewayIp6(ipv6Subnet) }]),
    ],
    ipv6_enabled: ipv6Subnet !== undefined,
    internal: false,
    dns_enabled: false,
    options: { mtu: String(mtu) },
    ipam_options: { driver: 'host-local' },
  }
  return `${JSON.stringify(network, null, 2)}\n`
}

/** A configuration file to write: its absolute path and its content. */
export type RenderedFile = { readonly path: string; readonly text: string }

/**
 * Renders systemd-networkd files for a bridge that serves this machine's subnet by DHCP, and a `.nspawn` file for each
 * named container that attaches it to the bridge.
 */
export function renderNspawnFiles(
  env: SubnetEnv,
  containers: readonly string[] = [],
  { bridge }: Pick<ContainerNetworkNames, 'bridge'> = defaultContainerNetwork,
): readonly RenderedFile[] {
  const { subnet, ipv6Subnet, mtu, ipMasq } = env
  const network = [
    ...(subnet === undefined ? [] : [`Address=${gatewayIp4(subnet)}/${subnet.length}`, 'DHCPServer=yes']),
    ...(ipv6Subnet === undefined ? [] : [`Address=${gatewayIp6(ipv6Subnet)}/${ipv6Subnet.length}`, 'IPv6SendRA=yes']),
    'ConfigureWithoutCarrier=yes',
    `IPMasquerade=${ipMasq ? 'no' : 'both'}`,
  ]
  const sections = [
    ['Match', `Name=${bridge}`],
    ['Network', ...network],
    // DHCP option 26 is the MTU: containers would send packets of 1500 bytes otherwise.
    ...(subnet === undefined ? [] : [['DHCPServer', `SendOption=26:uint16:${mtu}`]]),
    ...(ipv6Subnet === undefined ? [] : [['IPv6Prefix', `Prefix=${formatNet6(ipv6Subnet)}`]]),
  ]
  return [
    {
      path: `/run/systemd/network/70-${bridge}.netdev`,
      text: renderSections([['NetDev', `Name=${bridge}`, 'Kind=bridge', `MTUBytes=${mtu}`]]),
    },
    { path: `/run/systemd/network/70-${bridge}.network`, text: renderSections(sections) },
    ...containers.map((container) => ({
      path: `/run/systemd/nspawn/${container}.nspawn`,
      text: renderSections([['Network', `Bridge=${bridge}`]]),
    })),
  ]
}

const renderSections = (sections: readonly (readonly string[])[]): string =>
  sections.map(([name, ...lines]) => `[${name}]\n${lines.map((line) => `${line}\n`).join('')}`).join('\n')
