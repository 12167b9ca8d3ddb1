/** Bugs against the promises of the guides to deployments, names and reboots. */
import type { PlantedBug } from '../planted-bug.ts'

export const guideBugs: readonly PlantedBug[] = []
