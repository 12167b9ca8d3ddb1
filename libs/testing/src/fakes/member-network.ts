/** The connections by which the machines of a test cluster fetch large files from its members. */
import type { Fleet, LargeFileOptions } from '@cluster/fleet'

type Peers = NonNullable<LargeFileOptions['peers']>
type Machine = { readonly id: string; readonly isRunning: () => boolean; readonly fleet: () => Fleet }

/** The members of a test cluster, which keep its large files, and their connections. */
export type MemberNetwork = {
  /** The IDs of the members. At first these are all machines but the agents. */
  readonly members: Set<string>
  /** This function changes or breaks off the data that a member sends. By default, the data arrives unchanged. */
  intercept?:
    | ((body: AsyncIterable<Uint8Array>, link: { from: string; to: string }) => AsyncIterable<Uint8Array>)
    | undefined
}

/** The way from the machine `id` to the other members. `find` gives a machine that it can reach. */
export const connectToMembers = (
  network: MemberNetwork,
  id: string,
  find: (id: string) => Machine | undefined,
): Peers => ({
  list: async () => [...network.members].filter((member) => member !== id).map((member) => `test://${member}`),
  async get(url, headers, signal) {
    const { host, pathname: path, searchParams: query } = new URL(url)
    const member = find(host)
    if (member?.isRunning() !== true) throw new Error(`${host} does not answer`)
    const role = { role: network.members.has(id) ? 'member' : 'agent', holder: id } as const
    const peer = {
      kind: 'tcp',
      address: '',
      port: 0,
      certificate: { commonName: id, fingerprint256: '', role },
    } as const
    const request = { method: 'GET', target: path, path, query, headers, body: (async function* () {})(), peer, signal }
    const { status, body = '' } = await member.fleet().streams(request)
    async function* received(): AsyncGenerator<Uint8Array> {
      if (typeof body === 'string' || body instanceof Uint8Array) return
      for await (const chunk of body) if (typeof chunk !== 'string') yield chunk
    }
    return { status, body: network.intercept?.(received(), { from: host, to: id }) ?? received() }
  },
})
