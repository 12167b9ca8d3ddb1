/** Converts the machines and units of fleet's recorded cases to our planners' types. */

import type { Machine, Unit } from '@cluster/scheduler'
import type { AgentUnitState, CurrentAgentUnit } from '@cluster/scheduler/internal'
import { readUnit } from '@cluster/unit-file/internal'
import { isJsonObject, type RecordedCase, textIn } from './recorded-cases.ts'

/**
 * Converts a recorded `{ name, content, targetState }` to a unit. The state `""` stands for a missing key. Some names
 * are invalid in fleet's API, because the recorder called fleet's planner directly.
 */
export function unitOf(recorded: RecordedCase): Unit {
  const name = textIn(recorded, 'name')
  const read = readUnit(name, textIn(recorded, 'content'), 'fleet')
  if (!read.ok) throw new TypeError(`the recorded unit ${name} cannot be read: ${read.error.message}`)
  const { hash, requirements } = read.value
  const unit = { name, hash, requirements }
  const word = textIn(recorded, 'targetState')
  if (word === 'inactive' || word === 'loaded' || word === 'launched') return { ...unit, targetState: word }
  return word === '' ? unit : { ...unit, unknownTargetState: word }
}

/** Converts a recorded `{ id, metadata }` to a machine. */
export const machineOf = (recorded: RecordedCase): Machine => ({
  id: textIn(recorded, 'id'),
  metadata: stringFieldsOf(recorded['metadata']),
})

/** The string-valued fields of an object. */
export function stringFieldsOf(value: unknown): Readonly<Record<string, string>> {
  if (!isJsonObject(value)) return {}
  return Object.fromEntries(
    Object.entries(value).flatMap(([key, text]) => (typeof text === 'string' ? [[key, text]] : [])),
  )
}

/** Converts a recorded `{ unit: [state, hash] }` to an agent's current units. An empty hash means unknown. */
export function currentUnits(recorded: unknown): readonly CurrentAgentUnit[] {
  if (!isJsonObject(recorded)) return []
  return Object.entries(recorded).map(([name, pair]) => {
    const [state, hash] = Array.isArray(pair) ? pair : []
    return { name, state: agentState(state), ...(typeof hash === 'string' && hash !== '' ? { hash } : {}) }
  })
}

function agentState(word: unknown): AgentUnitState {
  if (word === 'inactive' || word === 'loaded' || word === 'launched') return word
  throw new TypeError(`the recorded case has the state ${JSON.stringify(word)}, which no agent has`)
}
