/** `restore`, `recover` and `reset-root-password`: the rescue procedures of a kvd that systemd runs. They need root. */

import { execFile } from 'node:child_process'
import { existsSync, lstatSync, readlinkSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { lchown, readdir, readFile, rename, rm, stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { confirm, confirmationFlags, type FlagValues, stringFlag } from '@cluster/cli'
import { flushDirectory } from '@cluster/fs'
import { startRequestFiles } from '@cluster/kv-server/internal'
import { isIntactUtf8 } from '@cluster/prelude'
import { exitCode, type KvctlContext } from '../command.ts'
import { copyDataDirectory } from '../copy-directory.ts'
import { inspectDataDirectory, withFileErrors } from '../data-directory.ts'
import { defineKvctlCommand } from '../define-command.ts'
import { kvctlError } from '../failure.ts'
import { describeFileError } from '../file-errors.ts'

const flags = {
  dataDir: stringFlag({ placeholder: 'DIR', default: '/var/lib/kvd/data', help: 'The data directory of the store' }),
  unit: stringFlag({ placeholder: 'UNIT', default: 'kvd', help: 'The systemd unit of the store' }),
}

type Service = FlagValues<typeof flags>

const systemctl = (unit: string, ...args: readonly string[]): Promise<void> =>
  new Promise((done, fail) => {
    execFile('systemctl', args, (error, _, stderr) => {
      if (error === null) return done()
      fail(
        kvctlError(
          `"systemctl ${args[0]}" failed: ${stderr.trim() || error.code}`,
          `run this as root; the reason is in: journalctl -u ${unit}`,
        ),
      )
    })
  })

/**
 * Restarts the store with a request in its data directory, which kvd deletes as it starts. If kvctl is killed, the
 * request can therefore act only once, and only on this data. A variable of systemd would reach every later unit.
 */
async function restartWith({ unit, dataDir }: Service, name: string, content = ''): Promise<void> {
  const file = join(dataDir, name)
  withFileErrors('write', file, () => {
    rmSync(file, { force: true })
    writeFileSync(file, content, { mode: 0o600, flag: 'wx' })
  })
  try {
    const { uid, gid } = await stat(dataDir)
    await lchown(file, uid, gid)
    await systemctl(unit, 'restart', unit)
    if (existsSync(file))
      throw kvctlError(
        `${unit} has restarted, but has not read the request in ${dataDir}`,
        'check that --data-dir is the data directory of this unit, and that the unit has Type=notify',
      )
  } finally {
    await rm(file, { force: true })
  }
}

/** A machine that has grown into a cluster still has the old data of its kvd, which must not be mistaken for the store. */
async function refuseOnFleetMember({ dataDir }: Service): Promise<void> {
  const settings =
    dataDir === flags.dataDir.default ? await readFile('/etc/fleet/fleet.conf', 'utf8').catch(() => '') : ''
  if (/^store_dir\s*=/m.test(settings))
    throw kvctlError(
      'the store of this machine is inside fleetd',
      'use "fleetctl cluster recover" or "fleetctl cluster restore"',
    )
}

/**
 * Refuses a data directory that a rename cannot replace on its own disk. A link is not followed, because the store's
 * user owns its folder, and could make root move any directory aside.
 */
async function refuseIrreplaceable(dataDir: string): Promise<void> {
  const path = resolve(dataDir)
  const found = withFileErrors('stat', path, () => lstatSync(path, { throwIfNoEntry: false }))
  if (found === undefined) return
  if (found.isSymbolicLink())
    throw kvctlError(
      `${path} is a symbolic link to ${resolve(realpathSync(dirname(path)), readlinkSync(path))}`,
      'if that is the data directory of the store, name it with --data-dir',
    )
  // A bind mount can have the device of its parent, so only the kernel's list shows it. See proc_pid_mountinfo(5).
  const listed = realpathSync(path).replace(
    /[ \t\n\\]/g,
    (one) => `\\${one.charCodeAt(0).toString(8).padStart(3, '0')}`,
  )
  const mounts = await readFile('/proc/self/mountinfo', 'utf8').catch(() => '')
  if (mounts.split('\n').some((line) => line.split(' ')[4] === listed))
    throw kvctlError(
      `${path} is a mount point, which cannot be moved aside`,
      `stop the store, mount the disk at ${dirname(path)} instead, move its files into ${path}, and restore again`,
    )
}

/** Gives a new directory to the user of the store, who owns the data directory or else its parent. */
async function giveToStore(path: string, dataDir: string): Promise<void> {
  const { uid, gid } = await stat(existsSync(dataDir) ? dataDir : dirname(resolve(dataDir)))
  const below = await readdir(path, { recursive: true })
  // The top comes last, so that the store's user cannot put a link in the way.
  for (const name of [...below, '']) await lchown(join(path, name), uid, gid)
}

const asideOf = ({ clock }: KvctlContext, dataDir: string): string =>
  `${resolve(dataDir)}.before-${new Date(clock.nowMs()).toISOString().replaceAll(':', '')}`

export const restore = defineKvctlCommand({
  usage: 'BACKUP',
  description:
    'Restarts the store as a cluster of one, with the data of a directory from "kvctl backup". The old data is kept.',
  examples: [{ line: 'kvctl restore /backup/today', about: 'Go back to this copy' }],
  flags: { ...flags, ...confirmationFlags },
  argsMax: 1,
  run: async (context, { args: [backup], flags: service }) => {
    await refuseOnFleetMember(service)
    const { dataDir, unit } = service
    if (backup === undefined) throw kvctlError('no backup given', 'name a directory that "kvctl backup" has made')
    await refuseIrreplaceable(dataDir)
    // A dry run must not promise to restore what is no backup.
    if (service.dryRun) inspectDataDirectory(backup)
    const effects = [`Moves ${dataDir} aside, and restarts ${unit} as a cluster of one with the data of ${backup}.`]
    const ended = await confirm(context, service, { effects, question: 'Restore?' })
    if (ended !== undefined) return ended
    // The backup is read and copied while the store still runs, so a damaged one or a full disk changes nothing.
    const [staged, aside] = [`${resolve(dataDir)}.restoring`, asideOf(context, dataDir)]
    await rm(staged, { recursive: true, force: true })
    await copyDataDirectory({ from: backup, to: staged })
    await giveToStore(staged, dataDir)
    await systemctl(unit, 'stop', unit)
    const hasData = existsSync(dataDir)
    try {
      if (hasData) await rename(dataDir, aside)
      await rename(staged, dataDir)
    } catch (error) {
      // The unit is not started here: its operator may have stopped it before, together with all other members.
      if (existsSync(aside)) await rename(aside, dataDir)
      await rm(staged, { recursive: true, force: true })
      const hint = `the data is unchanged, and ${unit} is stopped; to start it: systemctl start ${unit}`
      throw kvctlError(describeFileError('replace', dataDir, error), hint)
    }
    await flushDirectory(dirname(staged))
    await restartWith(service, startRequestFiles.forceNewCluster)
    context.io.stdout.write(
      `The store runs with the data of ${backup}.${hasData ? ` Its old data is in ${aside}` : ''}\n`,
    )
    return exitCode.done
  },
})

export const recover = defineKvctlCommand({
  description:
    'Restarts this member as a cluster of one, when most members are permanently lost. A copy of its data is kept.',
  examples: [{ line: 'kvctl recover', about: 'On the member with the most recent log' }],
  flags: { ...flags, ...confirmationFlags },
  argsMax: 0,
  run: async (context, { flags: service }) => {
    await refuseOnFleetMember(service)
    if (service.dryRun) inspectDataDirectory(service.dataDir)
    const effects = ['Removes all other members from the store. Writes that this member never got are lost.']
    const ended = await confirm(context, service, { effects, question: 'Continue with this member alone?' })
    if (ended !== undefined) return ended
    const aside = asideOf(context, service.dataDir)
    await copyDataDirectory({ from: service.dataDir, to: aside })
    // The store ignores a second force unless there was a start without one in between.
    await rm(join(service.dataDir, '.forced'), { force: true })
    await restartWith(service, startRequestFiles.forceNewCluster)
    context.io.stdout.write(`This member is now the only one. A backup from before is in ${aside}\n`)
    return exitCode.done
  },
})

export const resetRootPassword = defineKvctlCommand({
  description: 'Asks for a new password of the user root, and restarts the store to set it. All rights stay in force.',
  examples: [{ line: 'kvctl reset-root-password', about: 'On any one member' }],
  flags,
  argsMax: 0,
  run: async ({ io, readPassword }, { flags: service }) => {
    await refuseOnFleetMember(service)
    const password = await readPassword('New password: ')
    if (password === '') throw kvctlError('the password is empty', 'type one, or give it as the first line of stdin')
    if (!isIntactUtf8(password)) throw kvctlError('the password is not valid UTF-8', 'choose another one')
    await restartWith(service, startRequestFiles.rootPassword, password)
    io.stdout.write('The password of root is reset.\n')
    return exitCode.done
  },
})
