/**
 * systemd's messages for jobs that fail before any process runs. Unit managers report them as `UnitRuntimeState.problem`,
 * and diagnose.ts parses them.
 */

/** The unit that a timer, socket or path unit activates is not loaded. */
export const triggerNotLoadedMessage = (unit: string): string => `Unit ${unit} to trigger not loaded.`

/** A socket cannot start because its service is already running. */
export const serviceAlreadyActiveMessage = (unit: string): string => `Socket service ${unit} already active, refusing.`

export const dependencyFailedMessage = (unit: string): string => `Dependency failed: ${unit} did not start.`

export type JobProblem = {
  readonly kind: 'trigger-not-loaded' | 'service-active' | 'dependency-failed'
  readonly unit: string
}

/** Parses systemd's message about a job that failed before any process ran. Undefined for any other text. */
export function parseJobProblem(text: string): JobProblem | undefined {
  for (const [kind, sentence] of [
    ['trigger-not-loaded', triggerNotLoadedMessage],
    ['service-active', serviceAlreadyActiveMessage],
    ['dependency-failed', dependencyFailedMessage],
  ] as const) {
    const [before = '', after = ''] = sentence('\0').split('\0')
    const unit = text.slice(before.length, text.length - after.length)
    if (unit !== '' && text === sentence(unit)) return { kind, unit }
  }
  return undefined
}
