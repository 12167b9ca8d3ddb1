/**
 * The stack of questions of the What if screen. In the address it is one line, `?q=lose fra-b1; relabel fra-a3 role=db`:
 * `renderQuestions([{ kind: 'lose', args: ['fra-b1'] }])`.
 */
import type { Question } from '@cluster/fleet-ops/internal'
import type { RemedyAction } from '@cluster/scheduler/internal'
import { labelTexts } from './text.ts'

export type { Question } from '@cluster/fleet-ops/internal'
export { parseQuestions, renderQuestions } from '@cluster/fleet-ops/internal'

/** The question that tries a remedy of the scheduler. @param nameOf gives a machine's name */
export function questionOfRemedy(remedy: RemedyAction, nameOf: (machineId: string) => string): Question {
  const labels = 'metadata' in remedy ? labelTexts(remedy.metadata) : []
  const amounts = Object.entries(('capacity' in remedy && remedy.capacity) || {}).map(
    ([name, amount]) => `+${name}=${name === 'memory' && amount % 2 ** 20 === 0 ? `${amount / 2 ** 20}M` : amount}`,
  )
  switch (remedy.kind) {
    case 'uncordon':
    case 'relabel':
      return { kind: remedy.kind, args: [nameOf(remedy.machine), ...labels] }
    case 'start-peer':
      return { kind: 'start', args: [remedy.peer] }
    case 'drop-conflict':
      return { kind: 'edit', args: [remedy.unit, ...remedy.globs.map((glob) => `-Conflicts=${glob}`)] }
    case 'drop-peer':
      return { kind: 'edit', args: [remedy.unit, `-MachineOf=${remedy.peer}`] }
    case 'drop-machine-id':
      return { kind: 'edit', args: [remedy.unit, `-MachineID=${remedy.required}`] }
    case 'change-port':
      return { kind: 'edit', args: [remedy.unit, '-Port'] }
    case 'lower-needs':
      return { kind: 'edit', args: [remedy.unit, ...remedy.lines] }
    case 'add-capacity':
      return { kind: 'relabel', args: [nameOf(remedy.machine), ...amounts] }
    case 'add-machine':
      return remedy.machine === undefined
        ? { kind: 'add', args: [...labels, ...amounts] }
        : { kind: 'recover', args: [remedy.machine, ...labels] }
    default:
      return remedy satisfies never
  }
}
