/** What a machine has at a path of `CreateHostPath=`. A plan prefers the machines with a later state. */
export const pathStates = ['missing', 'empty', 'filled'] as const

export type PathState = (typeof pathStates)[number]
