/**
 * A B+ tree from each key to its newest version. A node knows how many keys below it exist, and the last revision that
 * created or deleted one. Its count holds for every revision since then, so counting at an older revision descends only
 * into the nodes in which keys have come or gone.
 */
import type { ByteString } from '@cluster/prelude'
import type { Version, VersionTable } from './version-table.ts'

/** In a leaf, `versions[i]` belongs to `keys[i]`. In a branch, `keys[i]` is the lower bound of `children[i]`. */
type Node = {
  keys: ByteString[]
  versions: Version[]
  children: Node[]
  count: number
  countSinceRevision: number
}

/** Gets each key with its version, and returns whether to go on. */
export type KeyVisitor = (key: ByteString, version: Version) => boolean

export class KeyIndex {
  readonly #table: VersionTable
  readonly #nodeKeysMax: number
  #root: Node = { keys: [], versions: [], children: [], count: 0, countSinceRevision: 0 }

  constructor(table: VersionTable, nodeKeysMax: number) {
    this.#table = table
    this.#nodeKeysMax = nodeKeysMax
  }

  /** The number of keys that exist now. */
  get size(): number {
    return this.#root.count
  }

  /** The newest version of a key, which may be a deletion. */
  get(key: ByteString): Version {
    let node = this.#root
    for (let child = childFor(node, key); child !== undefined; child = childFor(node, key)) node = child
    const at = lowerBound(node.keys, key)
    return node.keys[at] === key ? (node.versions[at] ?? 0) : 0
  }

  /** Makes a version the newest of its key. */
  set(key: ByteString, version: Version): void {
    const root = this.#root
    this.#set(root, key, version, this.#countOf(version) - this.#countOf(this.#table.previousOf(version)))
    if (root.keys.length <= this.#nodeKeysMax) return
    this.#root = { ...root, keys: [''], versions: [], children: [root] }
    this.#split(this.#root, 0, root)
  }

  /** Forgets a key whose only version is a deletion. */
  remove(key: ByteString): void {
    this.#remove(this.#root, key)
    if (this.#root.children.length === 1) this.#root = this.#root.children[0] ?? this.#root
  }

  /** The number of keys in [from, to) at a revision. */
  count(from: ByteString, to: ByteString, revision: number): number {
    return from < to ? this.#count(this.#root, from, to, revision) : 0
  }

  /** Visits the keys in [from, to) that exist at a revision, in order. The visitor may write to keys that exist. */
  walk(from: ByteString, to: ByteString, revision: number, visit: KeyVisitor): void {
    const walk = (node: Node): boolean => {
      if (node.count === 0 && node.countSinceRevision <= revision) return true
      const { keys, versions, children } = node
      const end = lowerBound(keys, to)
      if (children.length > 0) return children.slice(childIndex(node, from), end).every(walk)
      for (let at = lowerBound(keys, from); at < end; at++) {
        const version = this.#table.visibleAt(versions[at] ?? 0, revision)
        if (version !== 0 && !visit(keys[at] ?? '', version)) return false
      }
      return true
    }
    walk(this.#root)
  }

  /** An undefined bound lies outside the node. */
  #count(node: Node, from: ByteString | undefined, to: ByteString | undefined, revision: number): number {
    if (from === undefined && to === undefined && node.countSinceRevision <= revision) return node.count
    const isLeaf = node.children.length === 0
    const start = from === undefined ? 0 : isLeaf ? lowerBound(node.keys, from) : childIndex(node, from)
    const end = to === undefined ? node.keys.length : lowerBound(node.keys, to)
    let count = 0
    for (let at = start; at < end; at++) {
      const child = isLeaf ? undefined : node.children[at]
      if (child === undefined) count += Number(this.#table.visibleAt(node.versions[at] ?? 0, revision) !== 0)
      else count += this.#count(child, at === start ? from : undefined, at === end - 1 ? to : undefined, revision)
    }
    return count
  }

  #set(node: Node, key: ByteString, version: Version, countChange: number): void {
    if (countChange !== 0) {
      node.count += countChange
      node.countSinceRevision = Math.max(node.countSinceRevision, this.#table.revisionOf(version))
    }
    if (node.children.length === 0) {
      const at = lowerBound(node.keys, key)
      if (node.keys[at] === key) node.versions[at] = version
      else {
        node.keys.splice(at, 0, key)
        node.versions.splice(at, 0, version)
      }
      return
    }
    const at = childIndex(node, key)
    const child = node.children[at]
    if (child === undefined) return
    this.#set(child, key, version, countChange)
    if (child.keys.length > this.#nodeKeysMax) this.#split(node, at, child)
  }

  #split(parent: Node, at: number, left: Node): void {
    const half = left.keys.length >>> 1
    const [keys, versions, children] = [left.keys.slice(half), left.versions.slice(half), left.children.slice(half)]
    let count = 0
    for (const version of versions) count += this.#countOf(version)
    for (const child of children) count += child.count
    // Copies, because a shortened array keeps its capacity.
    left.keys = left.keys.slice(0, half)
    left.versions = left.versions.slice(0, half)
    left.children = left.children.slice(0, half)
    left.count -= count
    parent.keys.splice(at + 1, 0, keys[0] ?? '')
    parent.children.splice(at + 1, 0, { keys, versions, children, count, countSinceRevision: left.countSinceRevision })
  }

  #remove(node: Node, key: ByteString): void {
    const at = childIndex(node, key)
    const child = node.children[at]
    if (child === undefined) {
      node.keys.splice(at, 1)
      node.versions.splice(at, 1)
      return
    }
    this.#remove(child, key)
    this.#mergeIfSmall(node, at + 1)
    this.#mergeIfSmall(node, at)
  }

  /** Merges a child into its left neighbor if one of them is empty, or both together fill half a node. */
  #mergeIfSmall(parent: Node, at: number): void {
    const [left, right] = [parent.children[at - 1], parent.children[at]]
    if (left === undefined || right === undefined) return
    const [leftSize, rightSize] = [left.keys.length, right.keys.length]
    if (leftSize > 0 && rightSize > 0 && leftSize + rightSize > this.#nodeKeysMax / 2) return
    left.keys = left.keys.concat(right.keys)
    left.versions = left.versions.concat(right.versions)
    left.children = left.children.concat(right.children)
    left.count += right.count
    left.countSinceRevision = Math.max(left.countSinceRevision, right.countSinceRevision)
    parent.keys.splice(at, 1)
    parent.children.splice(at, 1)
  }

  #countOf(version: Version): number {
    return version === 0 || this.#table.isDeletion(version) ? 0 : 1
  }
}

/** The index of the first key that is not less than `key`. */
function lowerBound(keys: readonly ByteString[], key: ByteString): number {
  let low = 0
  let high = keys.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((keys[middle] ?? '') < key) low = middle + 1
    else high = middle
  }
  return low
}

/** The index of the last key that is not greater than `key`, or 0. */
function childIndex({ keys }: Node, key: ByteString): number {
  const at = lowerBound(keys, key)
  return at === 0 || keys[at] === key ? at : at - 1
}

const childFor = (node: Node, key: ByteString): Node | undefined =>
  node.children.length === 0 ? undefined : node.children[childIndex(node, key)]
