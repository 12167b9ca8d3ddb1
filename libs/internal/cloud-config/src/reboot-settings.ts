/** Gives `coreos.update.reboot-strategy` and the window of `coreos.locksmith` to fleetd, which does locksmith's work here. */
import { absentUpdateUnits, rebootWindowOf } from './check-config.ts'
import type { CloudConfig } from './fields.ts'
import { dropInDirectory, environmentLine } from './generated-files.ts'
import type { ProvisioningStep } from './step.ts'

/** Adds a drop-in for fleetd, and restarts a fleetd that runs already. A document with a locksmithd of its own gets none. */
export function withRebootSettings(
  steps: readonly ProvisioningStep[],
  config: CloudConfig,
): readonly ProvisioningStep[] {
  const [strategy, window] = [config.coreos?.update?.reboot_strategy, rebootWindowOf(config)]
  const isMasked = config.coreos?.units?.some(({ name, mask }) => name === 'locksmithd.service' && mask === true)
  // `reboot` takes no lock on CoreOS. Here it waits for its turn too, because machines get an update at the same time.
  const isAutomatic = strategy !== 'off' && !isMasked && window?.ok !== false
  const variables = [
    ...(strategy === undefined ? [] : [`FLEET_REBOOT=${isAutomatic ? 'when-required' : 'manual'}`]),
    ...(window?.ok ? [`FLEET_REBOOT_WINDOW=${window.value}`] : []),
  ]
  if (variables.length === 0 || !absentUpdateUnits(config).includes('locksmithd.service')) return steps
  const others = steps.filter(({ kind }) => kind !== 'reload-systemd')
  const firstCommand = others.findIndex(({ kind }) => kind === 'command-unit')
  return others.toSpliced(
    firstCommand < 0 ? others.length : firstCommand,
    0,
    {
      kind: 'write-file',
      path: `${dropInDirectory('fleet.service')}/19-cloudinit-reboot.conf`,
      text: `[Service]\n${variables.map(environmentLine).join('')}`,
      mode: 0o644,
    },
    { kind: 'reload-systemd' },
    { kind: 'command-unit', command: 'try-restart', unit: 'fleet.service' },
  )
}
