/**
 * The values of systemd's `%` specifiers (`%H`, `%m`, `%u`, …) on this machine, determined without systemd.
 * @see docs/rules/unit-files.md §6
 */

import { existsSync } from 'node:fs'
import { arch, homedir, hostname, release, tmpdir, userInfo } from 'node:os'
import type { SpecifierContext } from '@cluster/unit-file/internal'
import { parseEnvironmentFile } from '@cluster/unit-file/internal'
import { readTextOrEmpty } from './best-effort.ts'
import { processCredentialsDirectory } from './secret-sets.ts'
import { lookUpUserOrGroupName } from './service/accounts.ts'

/** Overrides for `%m` and `%H`, so that several unit managers on one host can act as different machines. */
export type HostIdentity = {
  /** 32 hex digits. Default: /etc/machine-id, or zeros. */
  readonly machineId?: string | undefined
  readonly hostName?: string | undefined
}

const architectures: Readonly<Record<string, string>> = { x64: 'x86-64', ia32: 'x86', ppc64: 'ppc64-le' }

/**
 * @param directory the manager's directory; the runtime, state, cache and log directories (`%t`, `%S`, `%C`, `%L`) are
 *   below it
 */
export function readSpecifiers(identity: HostIdentity, directory: string): SpecifierContext {
  const user = userInfo()
  const osRelease = ['/etc/os-release', '/usr/lib/os-release'].find((path) => existsSync(path))
  return {
    scope: user.uid === 0 ? 'system' : 'user',
    architecture: architectures[arch()] ?? arch(),
    machineId: identity.machineId ?? readId('/etc/machine-id'),
    bootId: readId('/proc/sys/kernel/random/boot_id'),
    hostName: identity.hostName ?? hostname(),
    kernelRelease: release(),
    osRelease:
      osRelease === undefined ? {} : Object.fromEntries(parseEnvironmentFile(readTextOrEmpty(osRelease)).environment),
    user: user.username,
    uid: user.uid,
    group: lookUpUserOrGroupName('group', user.gid) ?? String(user.gid),
    gid: user.gid,
    home: homedir(),
    shell: user.shell ?? '/bin/sh',
    runtimeDir: `${directory}/runtime`,
    stateDir: `${directory}/var/lib`,
    cacheDir: `${directory}/var/cache`,
    logsDir: `${directory}/var/log`,
    configDir: user.uid === 0 ? '/etc' : `${homedir()}/.config`,
    tmpDir: tmpdir(),
    varTmpDir: '/var/tmp',
    credentialsDir: processCredentialsDirectory(directory),
  }
}

const noId = '0'.repeat(32)

function readId(path: string): string {
  const id = readTextOrEmpty(path).trim().replaceAll('-', '')
  return /^[0-9a-f]{32}$/.test(id) ? id : noId
}
