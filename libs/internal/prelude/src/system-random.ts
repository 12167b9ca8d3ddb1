import type { Random } from './ports.ts'

/** `Math.random` as a `Random`. For jitter and load spreading, not for secrets. */
export const systemRandom: Random = { next: () => Math.random() }
