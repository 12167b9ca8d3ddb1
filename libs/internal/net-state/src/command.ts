/** Commands that change the kernel's network state, and their text for `ip -batch`, `bridge -batch` or a shell. */
import type { Address, ForwardingEntry, Link, Neighbour, Route } from './network-state.ts'

/** One `ip` or `bridge` command. All but `add-link` are idempotent; deleting a missing object succeeds. */
export type NetworkCommand =
  | { readonly kind: 'add-link'; readonly link: Link }
  | { readonly kind: 'delete-link'; readonly device: string }
  | {
      readonly kind: 'set-link'
      readonly device: string
      readonly mtu?: number
      readonly mac?: string
      readonly alias?: string
      readonly up?: boolean
    }
  | { readonly kind: 'add-address'; readonly address: Address }
  | { readonly kind: 'delete-address'; readonly address: Address }
  | { readonly kind: 'replace-route'; readonly route: Route }
  | { readonly kind: 'delete-route'; readonly route: Route }
  | { readonly kind: 'replace-neighbour'; readonly neighbour: Neighbour }
  | { readonly kind: 'delete-neighbour'; readonly neighbour: Neighbour }
  | { readonly kind: 'replace-forwarding-entry'; readonly entry: ForwardingEntry }
  | { readonly kind: 'delete-forwarding-entry'; readonly entry: ForwardingEntry }

/** Which iproute2 program runs a command: `bridge` for FDB entries, otherwise `ip`. */
export const iprouteProgramFor = (command: NetworkCommand): 'ip' | 'bridge' =>
  command.kind === 'replace-forwarding-entry' || command.kind === 'delete-forwarding-entry' ? 'bridge' : 'ip'

/** A command as a line of a batch, without the name of the program: `route replace 10.5.2.0/24 via …`. */
export function renderIpBatchLine(command: NetworkCommand): string {
  switch (command.kind) {
    case 'add-link':
      return words(
        `link add ${command.link.name} mtu ${command.link.mtu}`,
        command.link.mac && `address ${command.link.mac}`,
        linkType(command.link),
      )
    case 'delete-link':
      return `link delete ${command.device}`
    case 'set-link':
      return words(
        `link set dev ${command.device}`,
        command.mtu !== undefined && `mtu ${command.mtu}`,
        command.mac && `address ${command.mac}`,
        command.alias !== undefined && `alias ${command.alias}`,
        command.up !== undefined && (command.up ? 'up' : 'down'),
      )
    case 'add-address':
      // `noprefixroute`: the overlay sets the route for the prefix itself.
      return words(
        `address replace ${command.address.address} dev ${command.address.device}`,
        !/\/(32|128)$/.test(command.address.address) && 'noprefixroute',
      )
    case 'delete-address':
      return `address delete ${command.address.address} dev ${command.address.device}`
    case 'replace-route':
      return `route replace ${routeWords(command.route)}`
    case 'delete-route':
      return `route delete ${routeWords(command.route)}`
    case 'replace-neighbour':
      return `neighbour replace ${command.neighbour.ip} lladdr ${command.neighbour.mac} dev ${command.neighbour.device} nud permanent`
    case 'delete-neighbour':
      return `neighbour delete ${command.neighbour.ip} dev ${command.neighbour.device}`
    case 'replace-forwarding-entry':
      return `fdb replace ${command.entry.mac} dev ${command.entry.device} dst ${command.entry.remote} self permanent`
    case 'delete-forwarding-entry':
      return `fdb delete ${command.entry.mac} dev ${command.entry.device} dst ${command.entry.remote} self`
    default:
      return command satisfies never
  }
}

/** A command as a line that a person can paste into a shell: `ip route replace 10.5.2.0/24 via …`. */
export const commandText = (command: NetworkCommand): string =>
  `${iprouteProgramFor(command)} ${renderIpBatchLine(command)}`

function linkType({ vxlan, kind }: Link): string {
  if (vxlan === undefined) return `type ${kind}`
  return words(
    `type vxlan id ${vxlan.vni}`,
    vxlan.underlay && `dev ${vxlan.underlay}`,
    vxlan.local && `local ${vxlan.local}`,
    `dstport ${vxlan.port}`,
    vxlan.learning ? 'learning' : 'nolearning',
    vxlan.gbp && 'gbp',
  )
}

const routeWords = (route: Route): string =>
  words(
    route.type,
    route.destination,
    route.gateway && `via ${route.gateway}`,
    route.device && `dev ${route.device}`,
    route.source && `src ${route.source}`,
    route.protocol && `proto ${route.protocol}`,
    route.scope && `scope ${route.scope}`,
    route.metric !== undefined && `metric ${route.metric}`,
    route.onlink && 'onlink',
  )

const words = (...parts: readonly (string | false | undefined)[]): string =>
  parts.filter((part) => part !== undefined && part !== false && part !== '').join(' ')

/** The device that a command creates, changes or uses. */
export function commandDeviceName(command: NetworkCommand): string | undefined {
  if ('link' in command) return command.link.name
  if ('address' in command) return command.address.device
  if ('route' in command) return command.route.device
  if ('neighbour' in command) return command.neighbour.device
  return 'entry' in command ? command.entry.device : command.device
}
