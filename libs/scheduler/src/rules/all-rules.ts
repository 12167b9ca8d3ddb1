/** Puts the caller's rules into the lists of the built-in ones. */
import type { Rules } from '../indexes/cluster-model.ts'
import type { CheckedOptions } from '../options.ts'
import { withBuiltInFilters } from './placement-rules.ts'
import { withBuiltInScores } from './ranking.ts'

/** The filters and scores that plan under these options. */
export function allRules(options: CheckedOptions): Rules {
  const filters = withBuiltInFilters(options.filters)
  return { options, filters, filtersByTraits: [], scores: withBuiltInScores(options.scores) }
}
