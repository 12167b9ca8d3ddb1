/** Machines in fleet's scheduling order: fewest units first, then by ID. */
import { createOrderedBitSet, type OrderedBitSet } from './ordered-bits.ts'

export type LoadIndex = ReturnType<typeof createLoadIndex>

type Bucket = { readonly machines: OrderedBitSet; count: number }

/**
 * Creates an empty index. Each change and each step of `find` takes O(log n).
 * @param capacity machines are identified by their rank, which must be below this
 */
export function createLoadIndex(capacity: number) {
  const buckets: (Bucket | undefined)[] = []
  const spare: Bucket[] = []
  let loadsBelow = 1024
  let loads = createOrderedBitSet(loadsBelow)

  const open = (load: number): Bucket => {
    const bucket = spare.pop() ?? { machines: createOrderedBitSet(capacity), count: 0 }
    buckets[load] = bucket
    if (load >= loadsBelow) {
      while (load >= loadsBelow) loadsBelow *= 2
      const before = loads
      loads = createOrderedBitSet(loadsBelow)
      for (let each = before.next(0); each >= 0; each = before.next(each + 1)) loads.add(each)
    }
    loads.add(load)
    return bucket
  }

  const enter = (machine: number, load: number): void => {
    const bucket = buckets[load] ?? open(load)
    bucket.machines.add(machine)
    bucket.count++
  }

  const leave = (machine: number, load: number): void => {
    const bucket = buckets[load]
    if (bucket === undefined) return
    bucket.machines.remove(machine)
    bucket.count--
    if (bucket.count > 0) return
    // Loads change often, so empty buckets are recycled and only the loads in use have one.
    buckets[load] = undefined
    spare.push(bucket)
    loads.remove(load)
  }

  return {
    /** Adds a machine with this load. */
    enter,
    /** Removes a machine. `load` must be its current load. */
    leave,
    /** Changes the load of a machine. */
    move: (machine: number, from: number, to: number): void => {
      leave(machine, from)
      enter(machine, to)
    },
    /** The first machine in (load, rank) order that passes `test`, or -1. */
    find: (test: (machine: number) => boolean): number => {
      for (let load = loads.next(0); load >= 0; load = loads.next(load + 1)) {
        const bucket = buckets[load]?.machines
        if (bucket === undefined) continue
        for (let machine = bucket.next(0); machine >= 0; machine = bucket.next(machine + 1)) {
          if (test(machine)) return machine
        }
      }
      return -1
    },
  }
}
