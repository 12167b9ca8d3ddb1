/** Finds `MachineOf=` cycles. No unit in one can be placed first (docs/rules/fleet.md trap 40). */
import { compareUtf8, getOrCreate } from '@cluster/prelude'
import type { Unit } from '../model.ts'

/**
 * Returns one cycle per strongly connected group of units, in name order. Each unit in a cycle names the next in
 * `MachineOf=`, and the last names the first. The cycle starts at the group's smallest name and is a shortest one
 * through it. A unit that names itself is a cycle of one.
 */
export function findMachineOfCycles(units: readonly Pick<Unit, 'name' | 'requirements'>[]): (readonly string[])[] {
  const peers = new Map(units.map(({ name, requirements }) => [name, requirements.machineOf]))
  const cycles: (readonly string[])[] = []
  const told = new Set<string>()
  // A unit in a cycle both has `MachineOf=` and is named in one, so all other units are pruned first.
  const inside = [...withoutEnds(peers)]
  const leading = withoutEnds(followersIn(new Map(inside.map((name) => [name, peers.get(name) ?? []]))))
  for (const name of inside.filter((each) => leading.has(each)).sort(compareUtf8)) {
    if (told.has(name)) continue
    const cycle = shortestWayBack(name, peers)
    if (cycle === undefined) continue
    cycles.push(cycle)
    for (const member of strongGroup(name, peers)) told.add(member)
  }
  return cycles
}

type Peers = ReadonlyMap<string, readonly string[]>

/** Repeatedly removes the units with no outgoing edge, which cannot be part of a cycle, and returns the rest. */
function withoutEnds(peers: Peers): ReadonlySet<string> {
  const followers = followersIn(peers)
  const open = new Map([...peers].map(([name, list]) => [name, new Set(list.filter((peer) => peers.has(peer))).size]))
  const ends = [...open].flatMap(([name, count]) => (count === 0 ? [name] : []))
  for (let name = ends.pop(); name !== undefined; name = ends.pop()) {
    open.delete(name)
    for (const follower of followers.get(name) ?? []) {
      const count = (open.get(follower) ?? 0) - 1
      open.set(follower, count)
      if (count === 0) ends.push(follower)
    }
  }
  return new Set(open.keys())
}

function followersIn(peers: Peers): ReadonlyMap<string, readonly string[]> {
  const followers = new Map<string, string[]>()
  for (const [name, list] of peers) {
    for (const peer of new Set(list)) getOrCreate(followers, peer, () => []).push(name)
  }
  return followers
}

/** Breadth-first search along `MachineOf=` for a path from the unit back to itself. */
function shortestWayBack(start: string, peers: Peers): readonly string[] | undefined {
  /** The predecessor of each unit on its shortest path from `start`. */
  const cameFrom = new Map<string, string | undefined>([[start, undefined]])
  for (const name of cameFrom.keys()) {
    const next = peers.get(name) ?? []
    if (next.includes(start)) {
      const path = [name]
      for (let at = cameFrom.get(name); at !== undefined; at = cameFrom.get(at)) path.push(at)
      return path.reverse()
    }
    for (const peer of next) if (!cameFrom.has(peer)) cameFrom.set(peer, name)
  }
  return undefined
}

/** The strongly connected component that contains the unit. */
function strongGroup(start: string, peers: Peers): readonly string[] {
  const ahead = reachable(start, peers)
  const behind = reachable(start, followersIn(peers))
  return [...ahead].filter((name) => behind.has(name))
}

function reachable(start: string, edges: ReadonlyMap<string, readonly string[]>): ReadonlySet<string> {
  const seen = new Set([start])
  for (const name of seen) for (const next of edges.get(name) ?? []) seen.add(next)
  return seen
}
