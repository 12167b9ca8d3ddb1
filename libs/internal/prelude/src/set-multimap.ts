const noValues: ReadonlySet<never> = new Set()

/** A map from each key to a set of values. A key without values takes no memory. */
export class SetMultimap<Key, Value> {
  readonly #groups = new Map<Key, Set<Value>>()

  /** The values of a key in insertion order; empty for an unknown key. */
  get(key: Key): ReadonlySet<Value> {
    return this.#groups.get(key) ?? noValues
  }

  add(key: Key, value: Value): void {
    const group = this.#groups.get(key)
    if (group === undefined) this.#groups.set(key, new Set([value]))
    else group.add(value)
  }

  delete(key: Key, value: Value): void {
    const group = this.#groups.get(key)
    if (group?.delete(value) && group.size === 0) this.#groups.delete(key)
  }
}
