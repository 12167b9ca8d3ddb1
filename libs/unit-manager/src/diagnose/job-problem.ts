/**
 * systemd's messages for jobs that fail before any process runs. Unit managers report them as `UnitRuntime.problem`,
 * and diagnose.ts parses them.
 */

/** The unit that a timer, socket or path unit activates is not loaded. */
export const triggerNotLoaded = (unit: string): string => `Unit ${unit} to trigger not loaded.`

/** A socket cannot start because its service is already running. */
export const serviceAlreadyActive = (unit: string): string => `Socket service ${unit} already active, refusing.`

export const dependencyFailed = (unit: string): string => `Dependency failed: ${unit} did not start.`

export type JobProblem = {
  readonly kind: 'trigger-not-loaded' | 'service-active' | 'dependency-failed'
  readonly unit: string
}

/** Parses one of the messages above. Returns undefined for any other text. */
export function parseJobProblem(text: string): JobProblem | undefined {
  for (const [kind, sentence] of [
    ['trigger-not-loaded', triggerNotLoaded],
    ['service-active', serviceAlreadyActive],
    ['dependency-failed', dependencyFailed],
  ] as const) {
    const [before = '', after = ''] = sentence('\0').split('\0')
    const unit = text.slice(before.length, text.length - after.length)
    if (unit !== '' && text === sentence(unit)) return { kind, unit }
  }
  return undefined
}
