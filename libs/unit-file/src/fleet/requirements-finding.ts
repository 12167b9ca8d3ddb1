/** The result of the checks of [X-Fleet], for placement requirements and for settings. */
import type { UnitOption } from '../syntax/unit-option.ts'

/** An error or warning about a unit's [X-Fleet] requirements. */
export type RequirementsFinding = {
  readonly kind:
    | 'refused-combination'
    | 'malformed-metadata'
    | 'bad-quoting'
    | 'bad-peer'
    | 'unlikely-value'
    | 'unknown-key'
    | 'bad-setting'
    | 'apply-only'
  /** `error`: the unit must not be created like this. */
  readonly severity: 'error' | 'warning'
  /** The offending option; the same object that was passed in. */
  readonly option: UnitOption
  readonly message: string
  readonly remedy: string
}
