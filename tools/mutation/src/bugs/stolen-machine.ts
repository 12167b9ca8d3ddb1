/** Bugs against the promises of docs/security.md: tokens, revocation, and the rights of an agent. */
import type { PlantedBug } from '../planted-bug.ts'

export const stolenMachineBugs: readonly PlantedBug[] = []
