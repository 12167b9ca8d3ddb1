/** Bugs against the promises of the README, and against the invariants of ARCHITECTURE.md. */
import type { PlantedBug } from '../planted-bug.ts'

export const invariantBugs: readonly PlantedBug[] = []
