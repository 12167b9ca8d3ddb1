/** The flags that several commands share. */

import { booleanFlag, integerFlag, outputFlag } from '@cluster/cli'

export const blockAttemptsFlag = integerFlag({ help: 'Wait for at most N times 2 seconds (0 = no limit)' })
export const noBlockFlag = booleanFlag({ help: 'Do not wait' })
export const replaceFlag = booleanFlag({ help: 'Replace a unit in the cluster when the local file differs' })
export const signFlag = booleanFlag({ help: 'Has no effect', hidden: true })
export const sshPortFlag = integerFlag({ default: 22, help: 'Use this SSH port' })
export const fullIdsFlag = booleanFlag({ short: 'l', help: 'Show whole IDs and hashes' })
export const noLegendFlag = booleanFlag({ help: 'Leave out the column names' })
export const watchFlag = booleanFlag({ short: 'w', help: 'Show the list again when it changes, until Ctrl-C' })
export const yesFlag = booleanFlag({ short: 'y', help: 'Do not ask' })
export const showAllFlag = booleanFlag({ help: 'Name every move, unit and machine, not only the first few' })

/** `--output`, for a command that has no other flag. */
export const outputFlags = { output: outputFlag }

/** Arguments with which fleetctl lists names for shell completion. */
export const unitCompletionArgs = 'list-unit-files --no-legend --fields unit'
export const machineCompletionArgs = 'list-machines --full --no-legend --fields machine'
