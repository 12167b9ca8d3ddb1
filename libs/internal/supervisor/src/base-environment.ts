/** The environment that systemd gives every process: PATH, and for non-root users HOME, LOGNAME, USER and SHELL. */
import { userInfo } from 'node:os'
import { type Environment, mergeEnvironments, parseEnvAssignments } from '@cluster/unit-file/internal'
import { defaultExecSearchPath } from './service/spawn-command.ts'
import type { SupervisorSettings } from './wire.ts'

/** The base environment, plus the variables that the settings add to every unit. */
export function readBaseEnvironment({ environment }: SupervisorSettings): Environment {
  const { uid, username, homedir, shell } = userInfo()
  const personal = [`HOME=${homedir}`, `LOGNAME=${username}`, `USER=${username}`, `SHELL=${shell ?? '/bin/sh'}`]
  return mergeEnvironments(
    parseEnvAssignments([`PATH=${defaultExecSearchPath}`, ...(uid === 0 ? [] : personal)]),
    new Map(Object.entries(environment)),
  )
}
