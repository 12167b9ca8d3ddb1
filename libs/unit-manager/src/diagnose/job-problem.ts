/**
 * Why a job failed where no process can tell, in systemd's words: managers say them as the `problem` of a unit, and
 * diagnose.ts reads them.
 */

/** Of a timer, socket or path whose unit is not there. */
export const triggerNotLoaded = (unit: string): string => `Unit ${unit} to trigger not loaded.`

/** Of a socket whose service runs without it. */
export const serviceAlreadyActive = (unit: string): string => `Socket service ${unit} already active, refusing.`

export const dependencyFailed = (unit: string): string => `Dependency failed: ${unit} did not start.`

export type JobProblem = {
  readonly kind: 'trigger-not-loaded' | 'service-active' | 'dependency-failed'
  readonly unit: string
}

/** What one of these sentences says; undefined for any other. */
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
