/** Adds the implicit steps to those of a document: creating the user `core`, and applying the platform's metadata. */
import type { CloudConfig, ProvisioningStep } from '@cluster/cloud-config'
import type { UserData } from './sources.ts'

export type ImplicitStepsInput = {
  readonly steps: readonly ProvisioningStep[]
  readonly config: CloudConfig
  readonly metadata: Pick<UserData, 'hostname' | 'keys'>
  readonly users: ReadonlySet<string>
  readonly keyLabel: string
}

export function withImplicitSteps({
  steps,
  config,
  metadata,
  users,
  keyLabel,
}: ImplicitStepsInput): readonly ProvisioningStep[] {
  const { hostname, keys = [] } = metadata
  const named = [...joinKeysOfCore(steps, keyLabel, keys)]
  if (config.hostname === undefined && hostname !== undefined) named.unshift({ kind: 'set-hostname', hostname })
  // Every CoreOS machine has the user `core`, and documents rely on it.
  const isCoreMissing = !users.has('core') && !named.some((step) => step.kind === 'add-user' && step.user === 'core')
  return isCoreMissing && named.some(needsCore) ? [addCore, ...named] : named
}

/**
 * Merges all steps that add SSH keys for the user `core` under one label into a single step, placed after the user is
 * created. A step replaces the `authorized_keys` lines with its label, so two steps would undo each other on every run.
 */
function joinKeysOfCore(
  steps: readonly ProvisioningStep[],
  label: string,
  fromPlatform: readonly string[],
): readonly ProvisioningStep[] {
  const others: ProvisioningStep[] = []
  const keys: string[] = []
  for (const step of steps) {
    if (step.kind === 'authorize-keys' && step.user === 'core' && step.label === label) keys.push(...step.keys)
    else others.push(step)
  }
  keys.push(...fromPlatform.map((key) => key.trim()))
  if (keys.length === 0) return steps
  const whenAdded = others.findIndex((step) => step.kind === 'add-user' && step.user === 'core') + 1
  return others.toSpliced(whenAdded, 0, { kind: 'authorize-keys', user: 'core', label, keys: [...new Set(keys)] })
}

const needsCore = (step: ProvisioningStep): boolean =>
  (step.kind === 'write-file' && /^core(?::|$)/.test(step.owner ?? '')) ||
  ((step.kind === 'authorize-keys' || step.kind === 'import-keys') && step.user === 'core')

const addCore: ProvisioningStep = {
  kind: 'add-user',
  user: 'core',
  arguments: ['--password', '*', '--create-home', '--shell', '/bin/bash', 'core'],
}
