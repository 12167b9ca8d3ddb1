/** The random choices from which a script is drawn. */
import { assert, seededRandom } from '@cluster/prelude'

export type Draw = ReturnType<typeof createDraw>

export function createDraw(seed: number) {
  const random = seededRandom(seed)
  const chance = (probability: number): boolean => random.next() < probability
  function pick<Item>(...items: readonly Item[]): Item {
    const item = items[Math.floor(random.next() * items.length)]
    assert(item !== undefined, 'there is something to pick')
    return item
  }
  return {
    chance,
    pick,
    /** One of the texts with this probability, or else the empty text. */
    maybe: (probability: number, ...texts: readonly string[]): string => (chance(probability) ? pick(...texts) : ''),
    /** Weights are whole numbers. */
    weighted: <Item>(items: readonly (readonly [weight: number, item: Item])[]): Item =>
      pick(...items.flatMap(([weight, item]) => Array<Item>(weight).fill(item))),
  }
}
