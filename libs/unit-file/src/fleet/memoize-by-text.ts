/** The leader and the agents read the same texts in every round, and all instances of a template share one text. */
import { getOrCreate } from '@cluster/prelude'
import type { UnitOption } from '../syntax/unit-option.ts'

type Options = readonly UnitOption[]
type UnitReader<Result> = (unitName: string, options: Options) => Result

/** Whether a value has a specifier, through which the unit's name may enter a result. */
export const hasSpecifier = ({ value }: UnitOption): boolean => value.includes('%')

/**
 * Caches the results of `read` for each list of options, which must not change afterwards.
 *
 * @param dependsOnName whether `read` may give two units with this text different results. If not, they share one.
 */
export function memoizeByText<Result extends object>(
  read: UnitReader<Result>,
  dependsOnName = (options: Options): boolean => options.some(hasSpecifier),
): UnitReader<Result> {
  const cache = new WeakMap<Options, { readonly isShared: boolean; readonly results: Map<string, Result> }>()
  return (unitName, options) => {
    const { isShared, results } = getOrCreate(cache, options, () => ({
      isShared: !dependsOnName(options),
      results: new Map(),
    }))
    const name = isShared ? '' : unitName
    return getOrCreate(results, name, () => read(name, options))
  }
}
