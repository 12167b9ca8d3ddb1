/** The flags that several commands share. */

import { booleanFlag, integerFlag, listFlag, outputFlag, stringFlag } from '@cluster/cli'
import { defaultConfigFile } from '@cluster/fleet-api'

export const blockAttemptsFlag = integerFlag({ help: 'Wait for at most N times 2 seconds (0 = no limit)' })
export const noBlockFlag = booleanFlag({ help: 'Do not wait' })
export const replaceFlag = booleanFlag({ help: 'Replace a unit in the cluster when the local file differs' })
export const signFlag = booleanFlag({ help: 'Has no effect', hidden: true })
export const waitFlag = booleanFlag({
  help: 'Wait also for units that an original fleetd was told to start before',
  hidden: true,
})
export const sshPortFlag = integerFlag({ default: 22, help: 'Use this SSH port' })
export const fullFlag = booleanFlag({ short: 'l', help: 'Show whole IDs and hashes' })
export const machineFilterFlag = listFlag({ placeholder: 'MACHINE', help: 'Show only units on this machine' })
export const noLegendFlag = booleanFlag({ help: 'Leave out the column names' })
export const watchFlag = booleanFlag({ short: 'w', help: 'Show the list again when it changes, until Ctrl-C' })
export const yesFlag = booleanFlag({ short: 'y', help: 'Do not ask' })
export const showAllFlag = booleanFlag({ help: 'Name every move, unit and machine, not only the first few' })

/** The flags of `start`, `load`. */
export const activationFlags = {
  blockAttempts: blockAttemptsFlag,
  noBlock: noBlockFlag,
  replace: replaceFlag,
  sign: signFlag,
  wait: waitFlag,
  output: outputFlag,
}

/** The flags of `stop`, `unload`, `destroy`. */
export const deactivationFlags = {
  blockAttempts: blockAttemptsFlag,
  noBlock: noBlockFlag,
  output: outputFlag,
}

/** Where a machine keeps its configuration, its certificates and its store. */
export const clusterFileFlags = {
  config: stringFlag({ placeholder: 'FILE', default: defaultConfigFile, help: 'Configuration of fleetd' }),
  dir: stringFlag({ placeholder: 'DIR', default: '/var/lib/fleet', help: 'Folder for certificates and the store' }),
}

export const machineIdFlag = stringFlag({
  placeholder: 'ID',
  help: 'If fleetd is told another ID than that in /etc/machine-id',
})

/** Arguments with which fleetctl lists names for shell completion. */
export const unitCompletions = 'list-unit-files --no-legend --fields unit'
export const machineCompletions = 'list-machines --full --no-legend --fields machine'
