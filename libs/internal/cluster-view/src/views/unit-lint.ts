/** The errors and warnings of `fleetctl lint` for the stored text of a unit. */

import type { FleetUnit } from '@cluster/fleet-api'
import { storedUnitSource } from '@cluster/fleet-ops/internal'
import { lintUnit } from '@cluster/unit-file'
import { countOf } from '../text.ts'
import type { View } from '../view.ts'

type LintSummary = { readonly isClean: boolean; readonly text: string }

export const unitLintView: View<{ readonly name: string }, LintSummary> = async function* ({ clusters }, { name }) {
  let linted: FleetUnit['options'] | undefined
  for await (const { units } of clusters()) {
    const unit = units.get(name)
    if (unit === undefined || unit.options === linted) continue
    linted = unit.options
    const findings = lintUnit({ path: name, text: storedUnitSource(unit).text })
    const count = findings.filter(({ severity }) => severity !== 'info').length
    yield { isClean: count === 0, text: count === 0 ? 'No lint warnings' : countOf(count, 'lint finding') }
  }
}
