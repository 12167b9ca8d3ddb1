/** Groups values by key, keeping their order. Most keys have one value, so the first is stored without an array. */
export class MultiMap<Value> {
  readonly #first = new Map<string, Value>()
  readonly #more = new Map<string, Value[]>()

  constructor(values: readonly Value[], keyOf: (value: Value) => string) {
    for (const value of values) {
      const key = keyOf(value)
      if (!this.#first.has(key)) this.#first.set(key, value)
      else if (this.#more.get(key)?.push(value) === undefined) this.#more.set(key, [value])
    }
  }

  /** The first value of a key. */
  first(key: string): Value | undefined {
    return this.#first.get(key)
  }

  /** The values of a key after the first. */
  more(key: string): readonly Value[] {
    return this.#more.get(key) ?? none
  }
}

const none: readonly never[] = []
