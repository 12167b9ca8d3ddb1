/** Validates a timer for a cluster, where its service may never have run on the timer's machine. systemd.timer(5). */
import type { UnitOption } from '../syntax/unit-option.ts'
import { listedUnits } from './listed-units.ts'
import type { RequirementsFinding } from './requirements-finding.ts'
import { triggeredUnitName } from './triggered-unit.ts'

/** Only the systemd that ran a service knows when that was, so the first run on each machine needs another trigger. */
export function checkTimer(name: string, options: readonly UnitOption[]): readonly RequirementsFinding[] {
  if (!name.endsWith('.timer')) return []
  const triggers = readTimerTriggers(options)
  const [option] = triggers
  if (option === undefined || !triggers.every((trigger) => trigger.name.startsWith('OnUnit'))) return []
  const started = listedUnits(name, options, 'Unit', ['Wants', 'Requires', 'BindsTo'])
  if (started.includes(triggeredUnitName(name, options) ?? '')) return []
  const message = `${option.name}= counts from the last run on the same machine, so ${name} never elapses after a move or a reboot`
  const remedy = `add OnActiveSec=${option.value} for the first run`
  return [{ kind: 'bad-setting', severity: 'error', option, message, remedy }]
}

/** The settings that make a timer elapse. An empty value resets the triggers of all keys. */
export function readTimerTriggers(options: readonly UnitOption[]): readonly UnitOption[] {
  const written = options.filter(({ section, name }) => section === 'Timer' && /^On(?:\w+Sec|Calendar)$/.test(name))
  return written.slice(written.findLastIndex(({ value }) => value === '') + 1)
}
