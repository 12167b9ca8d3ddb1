/**
 * Compares a step with the machine and returns the change that is needed, if any. This makes a document idempotent, so
 * it can be applied at every boot, and lets a dry run show what the next run would do.
 */
import { createHash } from 'node:crypto'
import { lstatSync, readFileSync, readlinkSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { ProvisioningStep, WriteFileStep } from '@cluster/cloud-config'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import { encodeText } from '@cluster/unit-file'
import { parseSshKeyListJson, replaceAuthorizedKeys } from './authorized-keys.ts'
import { diffLines } from './diff-lines.ts'
import type { RunProgram } from './host.ts'

export type PlannedHostChange = {
  /** The diff that is shown to the user. */
  readonly details?: readonly string[]
  /** Whether the change needs a `systemctl daemon-reload`. */
  readonly isForSystemd?: boolean
  readonly make: () => Promise<unknown>
}

export type PlanHostChangeOptions = {
  /** Prefix of all file paths; empty for the real root. */
  readonly root: string
  readonly run: RunProgram
  /** Downloads a URL as text. @throws if the download fails */
  readonly get: (url: string) => Promise<string>
  /** The directory in which user-data scripts are stored. */
  readonly workspace: string
  /** Whether this run has changed anything. A service is restarted only if it has. */
  readonly hasChanged: boolean
}

/** Compares a provisioning step with the host; `undefined` if no change is needed. @throws if it cannot be applied */
export async function planHostChange(
  step: ProvisioningStep,
  { root, run, get, workspace, hasChanged }: PlanHostChangeOptions,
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
    case 'add-user':
      return { make: () => must(['useradd', ...step.arguments]) }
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
      return await write(step, `${root}${step.path}`, run)
    case 'mask-unit': {
      const file = `${root}${step.path}`
      if (linkAt(file) === '/dev/null') return undefined
      return {
        isForSystemd: true,
        make: async () => {
          ensureDirectory(dirname(file))
          rmSync(file, { force: true })
          symlinkSync('/dev/null', file)
        },
      }
    }
    case 'unmask-unit': {
      const file = `${root}${step.path}`
      return isMask(file) ? { isForSystemd: true, make: () => rm(file) } : undefined
    }
    case 'enable-unit': {
      const state = (await run(['systemctl', 'is-enabled', step.unit])).stdout.trim()
      if (/^(?:enabled|static|alias|indirect|generated|transient)/.test(state)) return undefined
      return { make: () => must(['systemctl', 'enable', ...(step.isRuntime ? ['--runtime'] : []), step.unit]) }
    }
    case 'command-unit': {
      const { command, unit } = step
      const state = (await run(['systemctl', 'show', '--property=ActiveState,Job', '--', unit])).stdout
      // A queued start job, waiting for another unit, counts as active.
      const isActive = /^ActiveState=(?:active|activating|reloading)$|^Job=[1-9]/m.test(state)
      const isAsWanted = command === 'start' ? isActive : command === 'stop' ? !isActive : isActive && !hasChanged
      // `--no-block` avoids a deadlock: the unit may be ordered after the end of the boot, which waits for this
      // program.
      return isAsWanted ? undefined : { make: () => must(['systemctl', '--no-block', command, unit]) }
    }
    case 'run-script':
      return {
        make: async () => {
          const name = `coreos-cloudinit-${createHash('sha256').update(step.text).digest('hex').slice(0, 10)}`
          const file = `${workspace}/scripts/${name}`
          ensureDirectory(dirname(file))
          await writeFileAtomic(file, encodeText(step.text), { mode: 0o700 })
          await writeFileAtomic(`${workspace}/scripts/unit-name`, `${name}.service`, { mode: 0o644 })
          await must(['systemd-run', '--collect', `--unit=${name}.service`, '/bin/bash', file])
        },
      }
    // The caller reloads systemd when a change requires it.
    case 'reload-systemd':
      return undefined
    default:
      return step satisfies never
  }
}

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
  const before = isThere ? await as('if [ -e "$1/authorized_keys" ]; then cat "$1/authorized_keys"; fi') : ''
  const text = replaceAuthorizedKeys(before, label, keys)
  if (text === before) return undefined
  const script = 'umask 077; mkdir -p "$1"; cat > "$1/.authorized_keys"; mv "$1/.authorized_keys" "$1/authorized_keys"'
  return { details: diffLines(before, text), make: () => as(script, text) }
}

async function write(step: WriteFileStep, file: string, run: RunProgram): Promise<PlannedHostChange | undefined> {
  const { path, text, mode, owner } = step
  const bytes = encodeText(text)
  refuseLinksOfOthers(dirname(file))
  const found = statSync(file, { throwIfNoEntry: false })
  const isLink = linkAt(file) !== undefined
  if (found?.isDirectory() === true) throw new Error(`${path} is a folder`)
  if (found?.isFile() === false && !isLink) throw new Error(`${path} is no file`)
  const before = found === undefined || isLink ? undefined : readFileSync(file)
  const isSame = before !== undefined && Buffer.compare(before, bytes) === 0
  const hasMode = found !== undefined && (found.mode & 0o7777) === mode
  if (isSame && hasMode && (await isOwnedBy(file, owner, run))) return undefined
  const isSecret = (mode & 0o044) === 0 || /PRIVATE KEY|PASSWORD/i.test(text)
  const details = isSame || isSecret ? [] : diffLines(before?.toString('utf8') ?? '', text)
  return {
    details:
      hasMode || found === undefined ? details : [`mode ${octal(found.mode)} becomes ${octal(mode)}`, ...details],
    isForSystemd: /^\/(?:etc|run|lib|usr\/lib)\/systemd\//.test(path),
    make: async () => {
      ensureDirectory(dirname(file))
      const chown = async (temporary: string): Promise<void> => {
        if (owner !== undefined) await succeeding(run)(['chown', '--no-dereference', '--', owner, temporary])
      }
      await writeFileAtomic(file, bytes, { mode, chown })
    },
  }
}

const octal = (mode: number): string => (mode & 0o7777).toString(8).padStart(4, '0')

/** `owner` is `core`, `core:core`, `:core` or numeric IDs. The default is root. */
async function isOwnedBy(path: string, owner = 'root:root', run: RunProgram): Promise<boolean> {
  const { stdout } = await run(['stat', '--format', '%U:%u:%G:%g', path])
  const [userName, userId, groupName, groupId] = stdout.trim().split(':')
  const [user = '', group = ''] = owner.split(':')
  return ['', userName, userId].includes(user) && ['', groupName, groupId].includes(group)
}

/**
 * Guards against symlink attacks: the owner of a directory could link ~/.config to /etc and make root write there.
 *
 * @throws if the path contains a symlink that belongs to another user
 */
function refuseLinksOfOthers(folder: string): void {
  for (let path = folder; path !== dirname(path); path = dirname(path)) {
    const found = lstatSync(path, { throwIfNoEntry: false })
    if (found?.isSymbolicLink() === true && found.uid !== 0) {
      throw new Error(`${path} is a link of another user: name the folder that it leads to`)
    }
  }
}

function linkAt(path: string): string | undefined {
  const found = lstatSync(path, { throwIfNoEntry: false })
  return found?.isSymbolicLink() === true ? readlinkSync(path) : undefined
}

/** An empty file masks a unit, too. */
const isMask = (path: string): boolean => {
  const found = lstatSync(path, { throwIfNoEntry: false })
  return found !== undefined && (linkAt(path) === '/dev/null' || (found.isFile() && found.size === 0))
}
