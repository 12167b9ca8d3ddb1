/**
 * Compares a step with the machine and returns the change that is needed, if any. This makes a document idempotent, so
 * it can be applied at every boot, and lets a dry run show what the next run would do.
 */
import { createHash } from 'node:crypto'
import { rmSync, symlinkSync, unlinkSync } from 'node:fs'
import { dirname } from 'node:path'
import type { ProvisioningStep } from '@cluster/cloud-config'
import { writeFileAtomic } from '@cluster/fs'
import { encodeText } from '@cluster/unit-file/internal'
import { parseSshKeyListJson, replaceAuthorizedKeys } from './authorized-keys.ts'
import { diffLines } from './diff-lines.ts'
import type { RunProgram } from './host.ts'
import type { PlannedHostChange } from './planned-change.ts'
import { inspectFile, refuseSharedDirectory, withCreatedParent, withExistingParent } from './safe-path.ts'
import { readUnitStatus, type UnitJobs } from './unit-jobs.ts'
import { planFileWrite } from './write-file.ts'

export type PlanHostChangeOptions = {
  /** Prefix of all file paths; empty for the real root. */
  readonly root: string
  readonly run: RunProgram
  /** Downloads a URL as text. @throws if the download fails */
  readonly get: (url: string) => Promise<string>
  readonly jobs: Pick<UnitJobs, 'execute' | 'confirm'>
  /** The directory in which user-data scripts are stored, without `root`. */
  readonly workspace: string
  /** Whether this run has changed anything. A service is restarted only if it has. */
  readonly hasChanged: boolean
}

/** Compares a provisioning step with the host; `undefined` if no change is needed. @throws if it cannot be applied */
export async function planHostChange(
  step: ProvisioningStep,
  { root, run, get, jobs, workspace, hasChanged }: PlanHostChangeOptions,
): Promise<PlannedHostChange | undefined> {
  const must = succeeding(run)
  switch (step.kind) {
    case 'set-hostname': {
      const before = (await run(['hostname'])).stdout.trim()
      if (before === step.hostname) return undefined
      return {
        details: [`- ${before}`, `+ ${step.hostname}`],
        make: () => must(['hostnamectl', 'set-hostname', step.hostname]),
      }
    }
    case 'add-user': {
      const at = step.arguments.indexOf('--home-dir')
      const home = at >= 0 && step.arguments.includes('--create-home') ? step.arguments[at + 1] : undefined
      // useradd follows symlinks when it creates the home directory and gives it to the user.
      if (home !== undefined && (await inspectFile(root, home)) === undefined)
        refuseSharedDirectory(root, dirname(home))
      return { make: () => must(['useradd', ...step.arguments]) }
    }
    case 'set-password': {
      const entry = (await run(['getent', 'shadow', step.user])).stdout.split(':')
      if (entry[1] === step.hash) return undefined
      return { make: () => must(['chpasswd', '-e'], `${step.user}:${step.hash}`) }
    }
    case 'authorize-keys':
      return await authorize(step, step.keys, run)
    case 'import-keys':
      return await authorize(step, parseSshKeyListJson(await get(step.url)), run)
    case 'write-file':
      return await planFileWrite(step, root, run)
    case 'mask-unit': {
      if ((await inspectFile(root, step.path))?.target === '/dev/null') return undefined
      const mask = (file: string): void => {
        rmSync(file, { force: true })
        symlinkSync('/dev/null', file)
      }
      return { isForSystemd: true, make: () => withCreatedParent(root, step.path, mask) }
    }
    case 'unmask-unit': {
      const found = await inspectFile(root, step.path)
      // An empty file masks a unit, too.
      const isMask = found?.target === '/dev/null' || found?.bytes?.length === 0
      return isMask ? planRemoval(root, step.path) : undefined
    }
    case 'enable-unit': {
      const state = (await run(['systemctl', 'is-enabled', step.unit])).stdout.trim()
      if (/^(?:enabled|static|alias|indirect|generated|transient)/.test(state)) return undefined
      return { make: () => must(['systemctl', 'enable', ...(step.isRuntime ? ['--runtime'] : []), step.unit]) }
    }
    case 'command-unit': {
      const { command, unit } = step
      const { activeState, hasJob } = await readUnitStatus(run, unit)
      if (command === 'try-restart' && (!hasChanged || !['active', 'activating'].includes(activeState)))
        return undefined
      // A queued start job, waiting for another unit, counts as active.
      const isActive = hasJob || ['active', 'activating', 'reloading'].includes(activeState)
      const isAsWanted = command === 'start' ? isActive : command === 'stop' ? !isActive : isActive && !hasChanged
      if (!isAsWanted) return { make: () => jobs.execute(command, unit) }
      if (command === 'stop') return undefined
      // The unit may still be starting, or failing over and over. Another `start` joins a job, and learns its outcome.
      return { isCheck: true, make: () => (hasJob ? jobs.execute('start', unit) : jobs.confirm(unit)) }
    }
    case 'run-script':
      return {
        make: async () => {
          const name = `coreos-cloudinit-${createHash('sha256').update(step.text).digest('hex').slice(0, 10)}`
          const scripts = `${workspace}/scripts`
          const write = (file: string, data: string | Uint8Array, mode: number): Promise<void> =>
            withCreatedParent(root, `${scripts}/${file}`, (path) => writeFileAtomic(path, data, { mode }))
          await write(name, encodeText(step.text), 0o700)
          await write('unit-name', `${name}.service`, 0o644)
          // bash opens the script by its path.
          refuseSharedDirectory(root, scripts)
          await must(['systemd-run', '--collect', `--unit=${name}.service`, '/bin/bash', `${root}${scripts}/${name}`])
        },
      }
    // The caller reloads systemd when a change requires it.
    case 'reload-systemd':
      return undefined
    default:
      return step satisfies never
  }
}

/** Plans the removal of a file that systemd reads. */
export const planRemoval = (root: string, path: string): PlannedHostChange => ({
  isForSystemd: true,
  make: () => withExistingParent(root, path, unlinkSync),
})

/** Wraps `run` for programs that must succeed: the wrapper returns stdout, and throws on a non-zero exit code. */
const succeeding =
  (run: RunProgram) =>
  async (...[argv, input]: Parameters<RunProgram>): Promise<string> => {
    const { code, stdout, stderr } = await run(argv, input)
    if (code === 0) return stdout
    throw new Error(`${argv[0]} ended with code ${code}: ${(stderr || stdout).trim()}`)
  }

/** Writes `authorized_keys` as the user, not as root, so that a symlink in the home directory gains no privileges. */
async function authorize(
  { user, label }: { readonly user: string; readonly label: string },
  keys: readonly string[],
  run: RunProgram,
): Promise<PlannedHostChange | undefined> {
  const must = succeeding(run)
  const as = async (script: string, input?: string): Promise<string> => {
    const home = (await must(['getent', 'passwd', user])).split(':')[5] ?? ''
    return await must(['runuser', '-u', user, '--', '/bin/sh', '-ec', script, 'sh', `${home}/.ssh`], input)
  }
  // In a dry run, a user that the document adds does not exist yet.
  const isThere = (await run(['getent', 'passwd', user])).code === 0
  const before = isThere ? await as('if [ -f "$1/authorized_keys" ]; then cat "$1/authorized_keys"; fi') : ''
  const text = replaceAuthorizedKeys(before, label, keys)
  if (text === before) return undefined
  const script = 'umask 077; mkdir -p "$1"; cat > "$1/.authorized_keys"; mv "$1/.authorized_keys" "$1/authorized_keys"'
  return { details: diffLines(before, text), make: () => as(script, text) }
}
