/** Bugs against the promises of docs/security.md: units and machines, cloud-config, the overlay and overload. */
import type { PlantedBug } from '../planted-bug.ts'

export const hostBugs: readonly PlantedBug[] = []
