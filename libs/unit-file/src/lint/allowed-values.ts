/** The allowed values of keys, for suggestions. */

import type { OptionType } from '../syntax/known-options.ts'
import { wordList } from '../syntax/words.ts'
import { enumValuesForKey, logLevels } from '../values/read-choice-value.ts'
import { inputTypes, outputTypes } from '../values/read-process-value.ts'
import { keywordsNewerThan252 } from '../values/values-since.ts'
import type { LintedAssignment } from './linted-unit.ts'

const byType: Readonly<Partial<Record<OptionType, readonly string[]>>> = {
  'log level': logLevels,
  output: outputTypes,
  input: inputTypes,
}

/** The allowed values of a key that has a small fixed set; none for other keys and for a plain boolean. */
export function allowedValues(assignment: LintedAssignment, systemdVersion: number): readonly string[] {
  const { key, option } = assignment
  const newer = keywordsNewerThan252(assignment, systemdVersion)
  if (option.type === 'boolean' && newer.length > 0) return ['yes', 'no', ...newer]
  return [...(byType[option.type] ?? enumValuesForKey(key) ?? []), ...newer]
}

/** Names of capabilities as of Linux 5.9, which systemd 252 knows, in lower case. */
export const capabilityNames: ReadonlySet<string> = new Set(
  wordList(
    `chown dac_override dac_read_search fowner fsetid kill setgid setuid setpcap linux_immutable net_bind_service
     net_broadcast net_admin net_raw ipc_lock ipc_owner sys_module sys_rawio sys_chroot sys_ptrace sys_pacct sys_admin
     sys_boot sys_nice sys_resource sys_time sys_tty_config mknod lease audit_write audit_control setfcap mac_override
     mac_admin syslog wake_alarm block_suspend audit_read perfmon bpf checkpoint_restore`,
  ).map((name) => `cap_${name}`),
)
