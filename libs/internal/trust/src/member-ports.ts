/**
 * A member's three listeners are on consecutive ports, so the URL of one gives the others.
 */

/** The listeners in the order of their ports: store clients, store peers, and the API with joins. */
export const memberPorts = ['client', 'peer', 'join'] as const

export type MemberPort = (typeof memberPorts)[number]

/** The URL of the listener `to` of the member whose listener `from` is at `url`. A text without a port stays as it is. */
export const siblingUrl = (url: string, from: MemberPort, to: MemberPort): string =>
  url.replace(/:(\d+)\/?$/, (_, port) => `:${Number(port) + memberPorts.indexOf(to) - memberPorts.indexOf(from)}`)
