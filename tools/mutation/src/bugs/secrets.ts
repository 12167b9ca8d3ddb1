/** Bugs against the promises of docs/secrets.md. */
import type { PlantedBug } from '../planted-bug.ts'

export const secretBugs: readonly PlantedBug[] = []
