/** The flags that several commands share. They are marked as pure, so that a command's bundle has only its own. */

import { booleanFlag, integerFlag, outputFlag } from '@cluster/cli'

export const blockAttemptsFlag = /* @__PURE__ */ integerFlag({
  help: 'Wait for at most N times 2 seconds (0 = no limit)',
})
export const noBlockFlag = /* @__PURE__ */ booleanFlag({ help: 'Do not wait' })
export const replaceFlag = /* @__PURE__ */ booleanFlag({
  help: 'Replace a unit in the cluster when the local file differs',
})
export const signFlag = /* @__PURE__ */ booleanFlag({ help: 'Has no effect', hidden: true })
export const sshPortFlag = /* @__PURE__ */ integerFlag({ default: 22, help: 'Use this SSH port' })
export const fullIdsFlag = /* @__PURE__ */ booleanFlag({ short: 'l', help: 'Show whole IDs and hashes' })
export const noLegendFlag = /* @__PURE__ */ booleanFlag({ help: 'Leave out the column names' })
export const watchFlag = /* @__PURE__ */ booleanFlag({
  short: 'w',
  help: 'Show the list again when it changes, until Ctrl-C',
})
export const showAllFlag = /* @__PURE__ */ booleanFlag({
  help: 'Name every move, unit and machine, not only the first few',
})

/** `--output`, for a command that has no other flag. */
export const outputFlags = { output: outputFlag }

/** Arguments with which fleetctl lists names for shell completion. */
export const unitCompletionArgs = 'list-unit-files --no-legend --fields unit'
export const machineCompletionArgs = 'list-machines --full --no-legend --fields machine'
