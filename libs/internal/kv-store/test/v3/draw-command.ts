/** Random commands on few keys, so that they often meet. */
import { seededRandom } from '@cluster/prelude'
import {
  type Compare,
  compareResults,
  compareTargets,
  type KeyRange,
  type MvccCommand,
  type MvccStore,
  type Operation,
  prefixRange,
  sortOrders,
  sortTargets,
  validateCommand,
} from '../../src/index.ts'

export function createDraws(seed: number, store: Pick<MvccStore, 'revision' | 'compactRevision'>) {
  const random = seededRandom(seed)
  const below = (bound: number): number => Math.floor(random.next() * bound)
  const chance = (share: number): boolean => random.next() < share
  const pick = <Item>(items: readonly Item[]): Item => items[below(items.length)] as Item
  const some = <Item>(most: number, draw: () => Item): Item[] => Array.from({ length: below(most + 1) }, draw)
  const [keyLengthMax, deleteShare] = [1 + below(4), 0.3 * random.next() ** 2]
  const letter = (): string => pick(['\0', 'a', 'b', 'c', '\xff'])
  const key = (): string => letter() + some(keyLengthMax, letter).join('')
  const range = (): KeyRange =>
    pick([{ key: key() }, { key: key(), rangeEnd: key() }, prefixRange(key()), { key: key(), rangeEnd: '\0' }])
  const value = () => new Uint8Array(chance(0.003) ? 70_000 : chance(0.1) ? below(900) : below(3)).fill(below(3))
  const lease = (): bigint => pick([1n, 2n, 3n, -1n, 2n ** 63n - 1n, -(2n ** 63n)])
  const revision = (): number => store.compactRevision - 1 + below(store.revision - store.compactRevision + 3)
  const bound = (): number => (chance(0.08) ? revision() : 0)
  const compare = (): Compare => {
    const [common, target] = [{ ...range(), result: pick(compareResults) }, pick(compareTargets)]
    if (target === 'value') return { ...common, target, operand: value() }
    if (target === 'lease') return { ...common, target, operand: chance(0.5) ? 0n : lease() }
    return { ...common, target, operand: target === 'version' ? below(3) : revision() }
  }
  const operation = (): Operation => {
    if (chance(0.15))
      return { kind: 'txn', compare: some(2, compare), success: some(4, operation), failure: some(2, operation) }
    if (chance(deleteShare)) return { kind: 'delete-range', ...range(), prevKv: chance(0.5) }
    if (chance(0.6)) {
      const flags = { prevKv: chance(0.5), ignoreValue: chance(0.1), ignoreLease: chance(0.1) }
      return { kind: 'put', key: key(), value: value(), lease: chance(0.3) ? lease() : 0n, ...flags }
    }
    return {
      kind: 'range',
      ...range(),
      limit: below(6) - 1,
      revision: chance(0.6) ? revision() : 0,
      ...(chance(0.3) && { sortOrder: pick(sortOrders), sortTarget: pick(sortTargets) }),
      keysOnly: chance(0.2),
      countOnly: chance(0.1),
      minModRevision: bound(),
      maxModRevision: bound(),
      minCreateRevision: bound(),
      maxCreateRevision: bound(),
    }
  }
  const anyCommand = (): MvccCommand => {
    if (chance(0.85)) return operation()
    return pick<MvccCommand>([
      { kind: 'compact', revision: chance(0.3) ? store.revision : revision() },
      { kind: 'lease-grant', id: lease(), ttlSeconds: 1 + below(8) },
      { kind: 'lease-grant', id: lease(), ttlSeconds: 3 },
      { kind: 'lease-revoke', id: lease() },
      { kind: 'lease-renew', ids: some(3, lease) },
    ])
  }
  const command = (): MvccCommand => {
    const drawn = anyCommand()
    return validateCommand(drawn) === undefined ? drawn : command()
  }
  return { below, chance, range, revision, command }
}
