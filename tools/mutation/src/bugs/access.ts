/** Bugs against the promises of docs/security.md: defaults, passwords, TLS, logins, web pages and the console. */
import type { PlantedBug } from '../planted-bug.ts'

export const accessBugs: readonly PlantedBug[] = []
