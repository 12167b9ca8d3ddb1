/** Applies a cloud-config's provisioning steps in order. A failed step does not stop the remaining ones. */
import { describeStep, type ProvisioningStep } from '@cluster/cloud-config'
import { type PlanHostChangeOptions, planHostChange, planRemoval } from './change.ts'
import type { PlannedHostChange } from './planned-change.ts'
import type { UnitJobs } from './unit-jobs.ts'

export type ApplyOptions = Omit<PlanHostChangeOptions, 'hasChanged'> & {
  readonly jobs: UnitJobs
  readonly signal: AbortSignal
  /** Files that an earlier cloud-config wrote and this one does not. They are removed first. */
  readonly obsolete: readonly string[]
  /** Print the changes without making them. */
  readonly isDryRun: boolean
  readonly say: (line: string) => void
  readonly complain: (line: string) => void
}

export type ApplyResult = { readonly changes: number; readonly failures: number }

export async function applySteps(
  steps: readonly ProvisioningStep[],
  { obsolete, isDryRun, say, complain, signal, ...surroundings }: ApplyOptions,
): Promise<ApplyResult> {
  let [changes, failures, isUnread] = [0, 0, false]
  // Whether any step before the first unit command changed the machine. If none did, active units are not restarted.
  let hasChanged: boolean | undefined
  const fail = (message: string): void => {
    failures += 1
    complain(message)
  }
  const attempt = async (what: string, find: () => Promise<PlannedHostChange | undefined>): Promise<void> => {
    try {
      const change = await find()
      if (change === undefined) return
      if (!isDryRun) await change.make()
      if (change.isCheck === true) return
      changes += 1
      isUnread ||= change.isForSystemd === true
      say(what)
      if (isDryRun) for (const line of change.details ?? []) say(`  ${line}`)
    } catch (error) {
      signal.throwIfAborted()
      fail(`cannot ${what}: ${error instanceof Error ? error.message : String(error)}`)
    }
  }
  const reload = async (): Promise<void> => {
    if (!isUnread) return
    isUnread = false
    await attempt('reload systemd', async () => ({
      make: async () => {
        const { code, stderr } = await surroundings.run(['systemctl', 'daemon-reload'])
        if (code !== 0) throw new Error(stderr.trim())
      },
    }))
  }
  for (const path of obsolete) {
    await attempt(`remove ${path}`, async () => planRemoval(surroundings.root, path))
  }
  for (const step of steps) {
    if (step.kind === 'reload-systemd' || step.kind === 'command-unit') await reload()
    if (step.kind === 'command-unit') hasChanged ??= changes > 0
    await attempt(describeStep(step), () => planHostChange(step, { ...surroundings, hasChanged: hasChanged === true }))
  }
  await reload()
  await surroundings.jobs.settle(fail)
  return { changes, failures }
}
