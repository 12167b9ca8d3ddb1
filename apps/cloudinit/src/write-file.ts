/** Compares a file of the document with the machine, and plans its replacement. */
import { mayHoldSecret, type WriteFileStep } from '@cluster/cloud-config'
import { type FileOwner, writeFileAtomic } from '@cluster/fs'
import { encodeText } from '@cluster/unit-file/internal'
import { diffLines } from './diff-lines.ts'
import type { RunProgram } from './host.ts'
import type { PlannedHostChange } from './planned-change.ts'
import { inspectFile, withCreatedParent } from './safe-path.ts'

const diffBytesMax = 1024 * 1024

/** Gives `undefined` if content, mode and owner are as wanted. A symlink at the path is replaced, not followed. */
export async function planFileWrite(
  { path, text, mode, owner = '' }: WriteFileStep,
  root: string,
  run: RunProgram,
): Promise<PlannedHostChange | undefined> {
  const bytes = encodeText(text)
  const found = await inspectFile(root, path, Math.max(bytes.length, diffBytesMax))
  const old = found?.target === undefined ? found?.status : undefined
  if (old?.isDirectory() === true) throw new Error(`${path} is a folder`)
  if (old?.isFile() === false) throw new Error(`${path} is no file`)
  const isSame = found?.bytes?.equals(bytes) === true
  const oldMode = old === undefined ? mode : old.mode & 0o7777
  if (isSame && oldMode === mode) {
    const wanted = await resolveOwner(owner, run)
    if (wanted?.uid === old?.uid && wanted?.gid === old?.gid) return undefined
  }
  const before = found?.bytes?.toString('utf8') ?? ''
  // The old content counts too: a diff shows the password that is being removed.
  const isPublic = (mode & oldMode & 0o004) !== 0 && !mayHoldSecret(before) && !mayHoldSecret(text)
  return {
    details: [
      ...(oldMode === mode ? [] : [`mode ${octal(oldMode)} becomes ${octal(mode)}`]),
      ...(isPublic && !isSame ? diffLines(before, text) : []),
    ],
    isForSystemd: /^\/(?:etc|run|lib|usr\/lib)\/systemd\//.test(path),
    make: async () => {
      // Only now, because an earlier step may have added the user.
      const ids = await resolveOwner(owner, run)
      if (ids === undefined) throw new Error(`the owner ${owner} does not exist: add it under users, or name another`)
      await withCreatedParent(root, path, (file) => writeFileAtomic(file, bytes, { mode, owner: ids }))
    },
  }
}

const octal = (mode: number): string => mode.toString(8).padStart(4, '0')

/** Reads `USER`, `USER:GROUP`, `:GROUP` or `USER:` (the user's login group) as chown does. The default is root. */
async function resolveOwner(owner: string, run: RunProgram): Promise<FileOwner | undefined> {
  const entryOf = async (database: string, name: string): Promise<readonly string[]> => {
    const { code, stdout } = await run(['getent', database, '--', name])
    return code === 0 ? stdout.split(':') : /^\d+$/.test(name) ? [name, '', name] : []
  }
  const [user = '', group] = owner.split(':')
  const [, , uid, loginGid] =
    user === '' ? ['', '', process.geteuid?.(), process.getegid?.()] : await entryOf('passwd', user)
  const gid = group === undefined ? process.getegid?.() : group === '' ? loginGid : (await entryOf('group', group))[2]
  return uid === undefined || gid === undefined ? undefined : { uid: Number(uid), gid: Number(gid) }
}
