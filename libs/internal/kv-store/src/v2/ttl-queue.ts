/**
 * A min-heap of nodes by deadline, on typed arrays. Ties are broken by createdIndex and then depth, so that every
 * member expires nodes in the same order, whether it restored a snapshot or replayed the log.
 */
import { type NodeSlot, type NodeSlotTable, slotFieldOffset } from './slot-table.ts'

const placesPerChunk = 65_536
const firstPlaces = 256

export class TtlQueue {
  readonly #slots: NodeSlotTable
  /** Position 0 is unused; it marks a node without a deadline. */
  readonly #nodes: Uint32Array[] = [new Uint32Array(firstPlaces)]
  readonly #deadlines: Float64Array[] = [new Float64Array(firstPlaces)]
  readonly #depths: Uint32Array[] = [new Uint32Array(firstPlaces)]
  #size = 0

  constructor(slots: NodeSlotTable) {
    this.#slots = slots
  }

  get size(): number {
    return this.#size
  }

  /** The node with the earliest deadline, or 0 if the heap is empty. */
  get first(): NodeSlot {
    return this.#size === 0 ? 0 : this.#nodeAt(1)
  }

  /** All nodes in the heap, in no order. */
  nodes(): NodeSlot[] {
    return Array.from({ length: this.#size }, (_, at) => this.#nodeAt(at + 1))
  }

  /** When a node expires; undefined if it has no deadline. */
  deadlineOf(slot: NodeSlot): number | undefined {
    const place = this.#slots.get(slot, slotFieldOffset.ttlPosition)
    return place === 0 ? undefined : this.#deadlineAt(place)
  }

  /** Sets a node's deadline, or removes it if undefined. Call it also after the node's createdIndex has changed. */
  put(slot: NodeSlot, deadlineMs: number | undefined): void {
    let place = this.#slots.get(slot, slotFieldOffset.ttlPosition)
    if (deadlineMs === undefined) {
      if (place !== 0) this.#remove(slot, place)
      return
    }
    if (place === 0) {
      this.#size++
      place = this.#size
      this.#makeRoom(place)
    }
    this.#place(place, slot, deadlineMs, this.#depthOf(slot))
    this.#settle(place)
  }

  #remove(slot: NodeSlot, place: number): void {
    this.#slots.set(slot, slotFieldOffset.ttlPosition, 0)
    const last = this.#size
    this.#size--
    if (place === last) return
    this.#place(place, this.#nodeAt(last), this.#deadlineAt(last), this.#depthAt(last))
    this.#settle(place)
  }

  #settle(start: number): void {
    let place = start
    while (place > 1 && this.#isBefore(place, place >>> 1)) {
      this.#swap(place, place >>> 1)
      place >>>= 1
    }
    for (;;) {
      let least = place
      const left = place * 2
      if (left <= this.#size && this.#isBefore(left, least)) least = left
      if (left < this.#size && this.#isBefore(left + 1, least)) least = left + 1
      if (least === place) return
      this.#swap(place, least)
      place = least
    }
  }

  #isBefore(a: number, b: number): boolean {
    const deadlineA = this.#deadlineAt(a)
    const deadlineB = this.#deadlineAt(b)
    if (deadlineA !== deadlineB) return deadlineA < deadlineB
    const nodeA = this.#nodeAt(a)
    const nodeB = this.#nodeAt(b)
    const createdA = this.#createdOf(nodeA)
    const createdB = this.#createdOf(nodeB)
    if (createdA !== createdB) return createdA < createdB
    // Nodes with the same createdIndex come from one command and lie on one path, so their depths differ.
    return this.#depthAt(a) < this.#depthAt(b)
  }

  #createdOf(slot: NodeSlot): number {
    return (
      (this.#slots.get(slot, slotFieldOffset.indexHigh) >>> 16) * 2 ** 32 +
      this.#slots.get(slot, slotFieldOffset.createdLow)
    )
  }

  #depthOf(slot: NodeSlot): number {
    let depth = 0
    for (let at = slot; at !== 0; at = this.#slots.get(at, slotFieldOffset.parent)) depth++
    return depth
  }

  #swap(a: number, b: number): void {
    const node = this.#nodeAt(a)
    const deadlineMs = this.#deadlineAt(a)
    const depth = this.#depthAt(a)
    this.#place(a, this.#nodeAt(b), this.#deadlineAt(b), this.#depthAt(b))
    this.#place(b, node, deadlineMs, depth)
  }

  #place(place: number, slot: NodeSlot, deadlineMs: number, depth: number): void {
    const nodes = this.#nodes[place >>> 16]
    const deadlines = this.#deadlines[place >>> 16]
    const depths = this.#depths[place >>> 16]
    if (nodes === undefined || deadlines === undefined || depths === undefined) return
    depths[place & 0xffff] = depth
    nodes[place & 0xffff] = slot
    deadlines[place & 0xffff] = deadlineMs
    this.#slots.set(slot, slotFieldOffset.ttlPosition, place)
  }

  #nodeAt(place: number): NodeSlot {
    return this.#nodes[place >>> 16]?.[place & 0xffff] ?? 0
  }

  #deadlineAt(place: number): number {
    return this.#deadlines[place >>> 16]?.[place & 0xffff] ?? 0
  }

  #depthAt(place: number): number {
    return this.#depths[place >>> 16]?.[place & 0xffff] ?? 0
  }

  #makeRoom(place: number): void {
    const index = place >>> 16
    const nodes = this.#nodes[index]
    const deadlines = this.#deadlines[index]
    const depths = this.#depths[index]
    if (nodes === undefined || deadlines === undefined || depths === undefined) {
      this.#nodes.push(new Uint32Array(placesPerChunk))
      this.#deadlines.push(new Float64Array(placesPerChunk))
      this.#depths.push(new Uint32Array(placesPerChunk))
    } else if ((place & 0xffff) >= nodes.length) {
      const moreNodes = new Uint32Array(nodes.length * 4)
      moreNodes.set(nodes)
      this.#nodes[index] = moreNodes
      const moreDeadlines = new Float64Array(nodes.length * 4)
      moreDeadlines.set(deadlines)
      this.#deadlines[index] = moreDeadlines
      const moreDepths = new Uint32Array(nodes.length * 4)
      moreDepths.set(depths)
      this.#depths[index] = moreDepths
    }
  }
}
