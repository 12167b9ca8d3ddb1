/** What a unit needs of a machine, and what a machine offers. Both use the units of `FleetSettings.needs`. */
import type { UnitOption } from '../syntax/unit-option.ts'
import { readFleetSettings } from './settings.ts'

type Amounts = Readonly<Record<string, number>>

const isNeed = ({ section, name }: UnitOption): boolean =>
  section === 'X-Fleet' && (name === 'Memory' || name === 'CPU' || name === 'Resource')

/** The amounts of `Memory=`, `CPU=` and `Resource=`; `undefined` if the unit needs nothing. */
export function readNeeds(unitName: string, options: readonly UnitOption[]): Amounts | undefined {
  const own = options.filter(isNeed)
  const needs = own.length === 0 ? {} : readFleetSettings(unitName, own).needs
  return Object.keys(needs).length === 0 ? undefined : needs
}
