/** The failures of `fleet-data`, and what restic's messages mean. restic 0.14 has no exit codes for them. Pure. */
import { describeError } from '@cluster/prelude'
import type { BackupSet, DataFailure } from '@cluster/rollout'

/** Carries a `DataFailure` to the end of the program, which writes it as its result. */
export class DataFailureError extends Error {
  readonly failure: DataFailure
  constructor(failure: DataFailure) {
    super(failure.text)
    this.failure = failure
  }
}

/** The failure for anything that was thrown, within the size limits of a result. */
export function failureOf(error: unknown): DataFailure {
  const { kind, text, hint }: DataFailure =
    error instanceof DataFailureError ? error.failure : { kind: 'failed', text: describeError(error).join(': ') }
  return { kind, text: text.slice(0, 2000), hint: hint?.slice(0, 2000) }
}

/** What the remedies name. */
export type RepositoryAccess = {
  readonly set: Pick<BackupSet, 'application'>
  readonly environmentFile: string
  readonly hostName: string
  /** True for the service of a backup. The machine of any other task loses `environmentFile` when the task ends. */
  readonly keepsEnvironmentFile?: boolean
}

/** The end of a remedy that runs restic by hand. */
export const resticCommand = (
  { hostName, environmentFile, keepsEnvironmentFile }: RepositoryAccess,
  words: string,
): string =>
  keepsEnvironmentFile
    ? `on ${hostName}: fleet-data restic ${environmentFile} ${words}`
    : `on ${hostName}, with the variables of restic.env: restic ${words}`

/** The command that replaces the secret with the repository and its password. */
export const setSecretCommand = ({ set }: RepositoryAccess): string =>
  `fleetctl secret set ${set.application}/restic.env < restic.env`

export const noSpace = ({ hostName }: RepositoryAccess, text: string): DataFailureError =>
  new DataFailureError({
    kind: 'no-space',
    text: `on ${hostName}, the restore ${text}`,
    hint: `make room on ${hostName}, or name another machine`,
  })

/** The failure for a repository with missing or corrupt data. */
export const damaged = ({ set }: RepositoryAccess, text: string): DataFailureError =>
  new DataFailureError({
    kind: 'damaged',
    text: text.slice(0, 600),
    hint: `keep the data of ${set.application} where it is, and repair the repository: see "A damaged repository" in docs/reference/backups.md`,
  })

/** The failure for a call of restic that was stopped for lack of progress. */
export const stalled = (access: RepositoryAccess, command: string | undefined, limitMs: number): DataFailureError =>
  new DataFailureError({
    kind: 'stalled',
    text: `the repository does not answer: restic ${command} has made no progress for ${limitMs / 1000} s`,
    hint: `check the repository's server, and the network between that server and ${access.hostName}`,
  })

/** Whether restic says that a disk or a quota is used up. OpenSSH's sftp has no code for that, and fails the write. */
export const saysFull = (message: string): boolean =>
  /no space left|quota exceeded|insufficient storage|cap[ _]exceeded|storage ?full|storageQuotaExceeded/i.test(
    message,
  ) || /Write: sftp: "Failure"/.test(message)

const unreachable =
  /dial tcp|no such host|connection (?:refused|reset|timed out|closed)|timeout|no route to host|network is unreachable|unable to start the sftp session|x509:|tls:|unexpected EOF|response.*\b50[234]\b/i
const absent = /does not exist|no such file or directory|not ?found|\b404\b/i

/** The failure for restic's error output. */
export function classifyResticError(lines: readonly string[], access: RepositoryAccess): DataFailure {
  const output = lines.join('\n').replace(/(:\/\/[^/:@\s]+:)[^@\s]+@/g, '$1***@')
  const said = summarize(output)
  const restic = (words: string): string => resticCommand(access, words)
  if (/wrong password or no key found/.test(output)) {
    const hint = `correct RESTIC_PASSWORD: ${setSecretCommand(access)}`
    return { kind: 'wrong-password', text: 'the password in restic.env does not open the repository', hint }
  }
  if (saysFull(output)) {
    const hint = 'free space in the repository, and run the command again; BackupKeep= sets how many snapshots are kept'
    return { kind: 'repository-full', text: `the repository is full: ${said}`, hint }
  }
  if (/repository is already locked/.test(output)) {
    const hint = `wait for that run; if that run no longer exists, ${restic('unlock --remove-all')}`
    return { kind: 'locked', text: `another run of restic has locked the repository: ${said}`, hint }
  }
  if (/ciphertext verification failed|hash does not match|not found in repository/.test(output))
    return damaged(access, `the repository is damaged: ${said}`).failure
  const isAtOpening = /unable to open (?:config file|repo)|repository does not exist|create repository at/.test(output)
  // Only the first line counts: the others repeat the repository's address, which may contain any word.
  if (isAtOpening && absent.test(said) && !unreachable.test(said) && !/executable file not found/.test(said)) {
    const hint = `check RESTIC_REPOSITORY and its mount; if the application has never had a backup, "fleetctl data backup UNIT" creates the repository; to replace a lost repository, ${restic('init')}`
    return { kind: 'no-repository', text: 'there is no repository at the address in restic.env', hint }
  }
  if (isAtOpening || unreachable.test(said) || /retrying after/.test(said)) {
    const hint = `check the address and the keys in restic.env; to try them, ${restic('snapshots')}`
    return { kind: 'unreachable', text: `the repository cannot be reached: ${said}`, hint }
  }
  return { kind: 'failed', text: `restic has failed: ${said}`, hint: `check the repository ${restic('check')}` }
}

/** The line that says most: the panic or the fatal error, else the last retry, else the last line. */
function summarize(output: string): string {
  const lines = output.split('\n').filter((line) => line.trim() !== '')
  const line =
    lines.findLast(saysFull) ??
    lines.find((each) => /already locked/.test(each)) ??
    lines.find((each) => each.startsWith('panic: ')) ??
    lines.findLast((each) => each.startsWith('Fatal: ') && !each.includes('context canceled')) ??
    lines.findLast((each) => each.includes('retrying after')) ??
    lines.at(-1)
  return (line ?? 'it has printed no reason').replace(/^Fatal: /, '').slice(0, 600)
}
