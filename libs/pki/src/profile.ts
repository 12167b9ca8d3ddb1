/** What certificates are made for: one line decides purpose, life and whether names are needed. */
import type { Purpose } from './extensions.ts'

export const dayMs = 24 * 60 * 60 * 1000

export type Profile = {
  readonly purposes: readonly Purpose[]
  readonly lifetimeMs: number
}

/**
 * `server` for what listens and `client` for who connects. `peer` is both, for members of a store. The others carry a role that the
 * authority confirms: `member` is a peer with a machine ID, `agent` a machine that only runs units, and `operator` a person.
 * An agent is no server, so nobody can be made to take it for the store.
 */
export const profiles = {
  server: { purposes: ['server'], lifetimeMs: 90 * dayMs },
  client: { purposes: ['client'], lifetimeMs: 90 * dayMs },
  peer: { purposes: ['server', 'client'], lifetimeMs: 90 * dayMs },
  member: { purposes: ['server', 'client'], lifetimeMs: 30 * dayMs },
  agent: { purposes: ['client'], lifetimeMs: 30 * dayMs },
  operator: { purposes: ['client'], lifetimeMs: 30 * dayMs },
} as const satisfies Record<string, Profile>

export type ProfileName = keyof typeof profiles
