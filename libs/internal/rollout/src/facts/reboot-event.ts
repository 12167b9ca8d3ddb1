/** The events of a machine's reboot. */
import * as v from 'valibot'
import { fact } from './fact.ts'
import { waitSchema } from './wait.ts'

export const rebootFacts = [
  fact(['reboot-waits', 'reboot-overdue'], { waitsFor: waitSchema }),
  fact(['reboot-deferred'], { waitsFor: v.optional(waitSchema) }),
  fact(['reboot-leaving'], { source: v.string() }),
  fact(['reboot-cleared'], { units: v.array(v.string()), count: v.number() }),
  fact(['reboot-settling'], {}),
  fact(['reboot-cancelled'], { state: v.string() }),
  fact(['rebooted'], { hadSlot: v.boolean() }),
] as const

/** An entry for the event log of a machine. */
export type RebootEvent = Readonly<v.InferOutput<(typeof rebootFacts)[number]> & { machine: string }>
