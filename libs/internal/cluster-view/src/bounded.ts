/** The first entries of a list, and its length. */
export type Bounded<Item> = { readonly count: number; readonly items: readonly Item[] }

export const bounded = <Item>(all: readonly Item[], limit: number): Bounded<Item> => ({
  count: all.length,
  items: all.slice(0, limit),
})
