/** Three members on one bridge, and network partitions between them. The namespaces disappear with this process. */
import { type Namespace, openNamespace, until } from '@cluster/lab/overlay'
import { assert } from '@cluster/prelude'
import { addressOf, Member, memberNumbers } from './member.ts'

type Host = { readonly address: string; readonly namespace: Namespace }

export type Cluster = AsyncDisposable & {
  readonly folder: string
  readonly members: readonly Member[]
  /** A fourth machine on the bridge. */
  readonly client: Host
  /** Waits until all members accept writes and agree on the leader. */
  readonly whole: () => Promise<readonly [leader: Member, follower: Member, other: Member]>
  /**
   * Silently drops the packets that `from` sends on its connections to `to`. Connections opened by `to` keep working.
   */
  readonly cutOneWay: (from: readonly Host[], to: readonly Host[]) => Promise<void>
  readonly cut: (some: readonly Host[], others: readonly Host[]) => Promise<void>
  /** Heals all partitions. */
  readonly mend: () => Promise<void>
}

/** Starts the members, with their files below `folder`. Needs root. */
export async function openCluster(folder: string): Promise<Cluster> {
  const client = { address: addressOf(9), namespace: await openNamespace() }
  const members: Member[] = []
  const close = async (): Promise<void> => {
    await Promise.all(members.map((member) => member.kill()))
    await Promise.all([...members, client].map(({ namespace }) => namespace[Symbol.asyncDispose]()))
  }
  try {
    await client.namespace.ip(['link add hub up type bridge', `addr add ${client.address}/24 dev hub`])
    for (const number of memberNumbers) members.push(new Member(number, await openNamespace(), folder))
    for (const member of members) {
      const { name, address, namespace } = member
      await client.namespace.ip([`link add ${name} up master hub type veth peer name wire netns ${namespace.pid}`])
      await namespace.ip([`addr add ${address}/24 dev wire`, 'link set wire up', 'link set lo up'])
      await nft(member, 'add table ip cuts; add chain ip cuts in { type filter hook input priority 0; }')
    }
  } catch (error) {
    await close()
    throw error
  }
  for (const member of members) member.start()
  const cutOneWay: Cluster['cutOneWay'] = async (from, to) => {
    const rules = from.map(({ address }) => `add rule ip cuts in ip saddr ${address} tcp dport 2379-2380 drop`)
    await Promise.all(to.map((host) => nft(host, rules.join('; '))))
  }
  return {
    folder,
    members,
    client,
    whole: () => whole(members),
    cutOneWay,
    cut: async (some, others) => void (await Promise.all([cutOneWay(some, others), cutOneWay(others, some)])),
    mend: async () => void (await Promise.all(members.map((member) => nft(member, 'flush chain ip cuts in')))),
    [Symbol.asyncDispose]: close,
  }
}

async function nft({ namespace }: Host, commands: string): Promise<void> {
  const { code, stderr } = await namespace.run(['nft', commands])
  if (code !== 0) throw new Error(`nft ${commands}: ${stderr}`)
}

async function whole(members: readonly Member[]): ReturnType<Cluster['whole']> {
  for (const member of members) await member.takesWrites()
  const said = await until(() => Promise.all(members.map((member) => member.status())), {
    what: 'one leader of all',
    is: (all) => all.every(({ leader }) => leader !== undefined && leader === all[0]?.leader),
  })
  const leader = members[said.findIndex((status) => status.member === status.leader)]
  const [follower, other] = members.filter((member) => member !== leader)
  assert(leader !== undefined && follower !== undefined && other !== undefined, 'one of three members leads')
  return [leader, follower, other]
}
