/** The sentences that a reply adds to a refusal. */
import type { FleetRefusal, RefusalFact } from '@cluster/fleet-api'
import { backupSecretName, describeRefusal, destroyingRefusal, type RefusalText } from '@cluster/rollout'
import { renderAmount } from '@cluster/unit-file/internal'
import { packageOfProgram } from '@cluster/unit-manager'
import { renderBytes } from '../large-files/partial-copy.ts'
import { needsMembers } from '../needs-members.ts'

type Of<Kind extends RefusalFact['kind']> = RefusalFact & { readonly kind: Kind }
type MachineNamer = (id: string) => string

const rebuildHint = 'make the revision with "fleetctl apply", or with buildRevision of @cluster/rollout'
const repeatHint = 'run the command again'
const recoverHint = 'give the cluster its key: fleetctl secret recover < KEY_FILE'
const startOverHint =
  'if the key is permanently gone, make a new one and set all secrets again: fleetctl secret init --force'

/** The API form of a refusal. By default, machines are shown by ID. */
export const toFleetRefusal = (refusal: RefusalFact, nameOf: MachineNamer = String): FleetRefusal => ({
  ...refusal,
  ...describe(refusal, nameOf),
})

function describe(refusal: RefusalFact, nameOf: MachineNamer): RefusalText {
  switch (refusal.kind) {
    case 'invalid':
      return { text: refusal.detail, hint: refusal.remedy ?? rebuildHint }
    case 'too-large':
      return describeLimit(refusal)
    case 'forbidden':
      return { text: refusal.detail, hint: '' }
    case 'conflict': {
      const { application, newest } = refusal
      const change = newest === undefined ? 'it was destroyed' : `${newest.user} has made revision ${newest.number}`
      return { text: `${application} has changed since the plan was made: ${change}`, hint: repeatHint }
    }
    case 'outdated-machines':
      return describeOutdatedMachines(refusal, nameOf)

    case 'no-machine':
      return describeNoMachine(refusal)
    case 'missing-program': {
      const name = packageOfProgram(refusal.program)
      return {
        text: `${refusal.unit} starts ${refusal.program}, which none of its machines has`,
        hint:
          name === undefined
            ? 'correct the path, install the program, or ship it with File=; if the program will be installed later, add --force'
            : `run "apt install ${name}" on those machines, or over ssh: fleetctl machine add --with ${name}`,
      }
    }
    case 'machines-too-small': {
      const { unit, resource } = refusal
      const [needed, largest] = [refusal.needed, refusal.largest].map((amount) => renderAmount(resource, amount))
      return {
        text: `${unit} would fit on no machine`,
        reasons: [`it needs ${resource}=${needed}, and the largest of its machines has ${largest}`],
        hint: 'change the unit or the machines, or add --force: the unit then runs although the machines have less than it reserves',
      }
    }
    case 'data-elsewhere': {
      const { unit, holder, machine, data } = refusal
      return {
        text: `${unit} would start without the data that ${holder} has on ${machine} (${data})`,
        hint: `${unit} has other data on another machine: split the unit, or add --force to start empty`,
      }
    }
    case 'data-unnamed': {
      const { unit, holder, machine, data } = refusal
      return {
        text: `${unit} may start without the data that ${holder} has on ${machine} (${data})`,
        hint: `first declare that data in the unit file of ${holder}, for example with ReadWritePaths=, and apply; then rename the unit; or add --force to start empty`,
      }
    }
    case 'data-in-use': {
      const { unit, holder, machine, data, owner } = refusal
      const text = `${unit} names ${data}, which ${holder} uses on ${machine}`
      if (owner !== undefined)
        return {
          text,
          hint: `that is the data of the application ${owner}: give ${unit} another name or path for its own data; or, if both units should write the same data, add MachineOf=${holder}`,
        }
      return {
        text,
        hint: `give the volume or directory of ${unit} another name, or share the data with MachineOf=${holder}; to replace ${holder}, first: fleetctl destroy ${holder}`,
      }
    }
    case 'backs-up-foreign-data':
      return {
        text: `the backup of ${refusal.unit} covers ${refusal.data}, which ${refusal.holder} of the application ${refusal.owner} writes too`,
        hint: `a restore would revert the data of both applications: add BackupExclude=${refusal.data} to [X-Fleet] of ${refusal.unit}, and apply`,
      }
    case 'writes-foreign-backup':
      return {
        text: `${refusal.unit} would write ${refusal.data}, which the application ${refusal.owner} backs up with ${refusal.holder}`,
        hint: 'a restore would revert the data of both applications: mount the data read-only, or use other data',
      }
    case 'tied-to-application': {
      const { unit, peer, application, machine } = refusal
      return {
        text: `${unit} must share a machine with ${peer} of the application ${application}, which stays on ${machine}`,
        hint: 'a shared network or volume, or MachineOf=, ties them: to run them apart, remove that network, volume or line from the files, and apply',
      }
    }
    case 'data-swapped':
      return {
        text: `${refusal.unit} and ${refusal.partner} would swap their data`,
        hint: 'change one of them, apply, then change the other',
      }
    case 'data-shared':
      return { text: `${refusal.other} and ${refusal.unit} would both use ${refusal.data}`, hint: refusal.remedy }

    case 'nothing-to-restore':
      return {
        text: '--restore is for new units with Backup=, and this revision has none',
        hint: 'for a unit that exists: fleetctl data restore UNIT',
      }
    case 'deletes-backup-password':
      return {
        text: `this would delete the secret ${refusal.application}/${backupSecretName}, without which no backup of ${refusal.application} can be read`,
        hint: 'if you have a copy of the secret, or no longer need the backups, add --have-backup-password',
      }
    case 'unlike-shell':
      return {
        text: `a shell would read line ${refusal.lineNumber} of ${backupSecretName} differently, so a recovery without the cluster could fail`,
        hint: "write it as KEY='VALUE', in UTF-8, and without a carriage return or a comment after the value",
      }
    case 'loses-backups':
      return {
        text: `the new ${backupSecretName} could not be confirmed to open the backups of ${refusal.application}, so the old one stays`,
        reasons: [refusal.machine === undefined ? refusal.detail : `on ${nameOf(refusal.machine)}: ${refusal.detail}`],
        hint: `correct the new file; or, if you have a copy of the old file or no longer need the old backups: fleetctl secret set --have-backup-password ${refusal.application}/${backupSecretName} < ${backupSecretName}`,
      }
    case 'transfer-while-destroying':
      return destroyingRefusal(refusal.application)
    case 'no-backup':
      return {
        text: `${refusal.unit} has no backup, and its data can only be moved through a backup`,
        hint: 'add Backup=daily to [X-Fleet], and apply',
      }
    case 'no-snapshot-yet':
      return { text: `${refusal.unit} has no backup yet`, hint: `make one: fleetctl data backup ${refusal.unit}` }
    case 'no-transfer':
      return { text: `no move or restore of ${refusal.unit} is under way`, hint: 'see: fleetctl data list' }
    case 'data-arrived':
      return { text: `the data of ${refusal.unit} has arrived already`, hint: 'wait until it runs' }
    case 'no-way-back':
      return {
        text: `${refusal.unit} has no complete copy of its data to go back to`,
        hint: `let the restore end, or restore other data: fleetctl data restore ${refusal.unit}`,
      }
    case 'all-data-excluded':
      return { text: `BackupExclude= leaves out all data of ${refusal.unit}`, hint: 'remove that line' }
    case 'data-incomplete':
      return { text: `${refusal.unit} has no complete data`, hint: restoreLastHint(refusal.unit) }
    case 'home-down':
      return {
        text: `the machine with the data of ${refusal.unit} sends no heartbeats`,
        hint: restoreLastHint(refusal.unit),
      }
    case 'home-answers': {
      const { unit, machine, address, port } = refusal
      return {
        text:
          port === undefined
            ? `${unit} may still run on ${machine}: its fleetd sends no heartbeats, but the machine answers at ${address}`
            : `${unit} still runs on ${machine}: its fleetd sends no heartbeats, but port ${port} of ${address} accepts connections`,
        reasons: [`start fleetd there; on ${machine}: systemctl start fleetd`],
        hint: 'or power that machine off first. With --force, two instances may take writes, and the writes to one instance are lost',
      }
    }
    case 'unit-gone':
      return { text: `${refusal.unit} does not exist`, hint: 'apply its application again' }
    case 'already-there':
      return { text: `${refusal.unit} is on ${refusal.machine} already`, hint: 'name another machine' }
    case 'transfer-under-way':
      return {
        text: `a ${refusal.transfer} of ${refusal.unit} is under way`,
        hint: `wait for its end, or: fleetctl data cancel ${refusal.unit}`,
      }
    case 'data-rival':
      return {
        text: `${refusal.unit} cannot have its data on ${refusal.machine}: ${refusal.detail}`,
        hint: 'name another machine; if another unit uses the same data and would stay behind, give that other unit data of its own',
      }
    case 'writer-leaving':
      return {
        text: `an update is removing or renaming ${refusal.writer}`,
        hint: `wait until the update has finished; to see the progress: fleetctl status ${refusal.application}/`,
      }
    case 'removes-unsafe-data': {
      const { writer, transfer } = refusal
      const reason =
        transfer === undefined
          ? 'a failed restore may have left its data incomplete'
          : `its data is being ${transfer === 'move' ? 'moved' : 'restored'}`
      return {
        text: `${writer} cannot be removed or renamed, because ${reason}`,
        hint: `${unsafeDataHint(refusal)}; or add --force`,
      }
    }
    case 'destroys-unsafe-data':
      return {
        text: `the data of ${refusal.unit} ${refusal.transfer === undefined ? 'may be incomplete after a failed restore' : 'is being replaced'}`,
        hint: `${unsafeDataHint(refusal)}; or add --force, and start no unit on that data`,
      }

    case 'no-members': {
      const subject = refusal.source === undefined ? '' : `${refusal.source} is larger than 1 MiB: `
      return { ...needsMembers, text: subject + needsMembers.text }
    }
    case 'large-file-quota': {
      const [added, quota, used] = [refusal.addedBytes, refusal.quotaBytes, refusal.usedBytes].map(renderBytes)
      return {
        text: `${fileOf(refusal)}${added} more would exceed the quota of ${quota} for large files, of which ${used} are used`,
        hint: 'raise large_files_quota in the fleet.conf of each member, or destroy an application. Unused files are deleted after about ten minutes',
      }
    }
    case 'large-file-lost':
      return {
        text: `the cluster no longer has the large file ${refusal.path} of that revision`,
        hint: 'check out the directory as it was at that revision, and run "fleetctl apply" on it',
      }
    case 'too-many-uploads':
      return { text: `${refusal.user} has ${refusal.count} unfinished uploads`, hint: 'they expire after five minutes' }
    case 'no-majority':
      return {
        text: `too few members can store it${describeCopyFailures(refusal, nameOf)}`,
        hint: 'correct that, or start the members that are down, and try again',
      }
    case 'no-space':
      return { text: `on ${refusal.hostName ?? 'the member'}, ${refusal.detail}`, hint: refusal.remedy ?? '' }
    case 'copies-pending': {
      const name = nameOf(refusal.machine)
      return {
        text: `the other members must still copy ${renderBytes(refusal.sizeBytes)} of large files from ${name}${describeCopyFailures(refusal, nameOf)}`,
        hint: `wait until the files are copied, or remove the member without those copies: fleetctl store remove --force ${name}`,
      }
    }

    case 'no-key':
      return { text: 'the cluster has no key for secrets yet', hint: 'make it: fleetctl secret init' }
    case 'not-a-keeper':
      return {
        text: 'this machine does not keep the key for secrets',
        hint: 'run the command on a machine that can become the leader: one without disable_engine and agent_view = slice',
      }
    case 'key-unavailable':
      return { text: 'no machine that is up has the key for secrets', reasons: [recoverHint], hint: startOverHint }
    case 'key-unopened':
      return {
        text: 'the cluster has a key for secrets, but no machine that is up can open it',
        reasons: [recoverHint],
        hint: startOverHint,
      }
    case 'not-a-key':
      return {
        text: 'this is not a key: expected one whole line that begins with AGE-SECRET-KEY-1',
        hint: 'give what "fleetctl secret init", "secret rotate-key" or "backup key" has printed',
      }
    case 'key-pending':
      return {
        text: 'this machine has not received the key for secrets yet',
        hint: `try again, or run the command on ${refusal.keeper}`,
      }
    case 'key-exists':
      return {
        text: 'the cluster has its key for secrets already',
        hint: refusal.opensBackups
          ? 'to print it: fleetctl backup key'
          : 'to get a new one: fleetctl secret rotate-key',
      }
    case 'wrong-key':
      return {
        text: refusal.isReplaced ? 'this key has been replaced by a newer one' : 'this is not the key of this cluster',
        hint: `give the key for which "age-keygen -y" prints ${refusal.recipient}`,
      }
    case 'secret-while-destroying':
      return {
        text: `${refusal.application} is being destroyed, with its secrets`,
        hint: 'set the secret when the application has been destroyed',
      }
    case 'too-many-staged':
      return {
        text: `${refusal.application} has too many staged values`,
        hint: 'wait ten minutes, until they are deleted',
      }
    case 'revision-unreadable':
      return {
        text: `a revision of ${refusal.application} cannot be read`,
        hint: `apply it again: fleetctl apply ${refusal.application}/`,
      }
    case 'too-many-secrets':
      return {
        text: `${refusal.application} has ${refusal.count} secrets, and the limit is ${refusal.max}`,
        hint: 'remove a secret; to see all secrets: fleetctl secret list',
      }
    case 'secret-not-staged':
      return { text: `the staged value of the secret ${refusal.secret} is no longer stored`, hint: repeatHint }
    case 'login-unreadable':
      return {
        text: `the secret ${refusal.application}/${refusal.secret} cannot be read`,
        hint: 'set it again: fleetctl secret login',
      }
    case 'secret-in-use':
      return {
        text: `${refusal.unit} uses the secret ${refusal.secret}`,
        hint: `remove the secret from Secret= in that unit's file, and let the update finish: fleetctl apply ${refusal.application}/`,
      }

    case 'no-such-machine':
      return { text: `there is no machine ${refusal.machine}`, hint: 'see: fleetctl list-machines' }
    case 'machine-down':
      return { text: `${nameOf(refusal.machine)} is down`, hint: 'start it' }
    case 'reboot-disabled':
      return {
        text: `fleetd does not reboot ${nameOf(refusal.machine)}, because ${refusal.detail}`,
        hint: 'run "fleetctl drain" for the machine, and then reboot the machine yourself',
      }
    case 'reboot-begun':
      return {
        text: `${nameOf(refusal.machine)} has begun its reboot, and stays in the queue so that no other machine goes down at the same time`,
        hint: `cancel the reboot when the machine is down or back up; if the machine does not go down: fleetctl reboot --cancel --force ${refusal.machine}`,
      }
    default:
      return describeRefusal(refusal)
  }
}

function describeLimit({ limit, count, max, unit }: Of<'too-large'>): RefusalText {
  switch (limit) {
    case 'instances':
      return { text: `${count} units are more than ${max}`, hint: 'use fewer instances, or split the application' }
    case 'instance-texts':
      return {
        text: `the unit files of all instances have more than ${max} bytes`,
        hint: 'use fewer instances, or move data from the template into a file (File=)',
      }
    case 'revision':
      return {
        text: `the unit files and file names have ${count} bytes together, and at most ${max} are stored`,
        hint: 'split the application',
      }
    case 'files':
      return { text: `the files have ${count} bytes, and a revision has at most ${max}`, hint: rebuildHint }
    case 'rules':
      return {
        text: `${unit === undefined ? 'all instances have' : `${unit} has`} ${count} values of Conflicts=, Replaces=, MachineOf=, MachineMetadata= and Port=, and at most ${max} are allowed`,
        hint: 'use one pattern for several names, or fewer instances',
      }
    case 'patterns':
      return {
        text: `Conflicts= and Replaces= of all instances have ${count} different patterns, and at most ${max} are allowed`,
        hint: 'use one pattern for all instances, such as Conflicts=web@*, or names without wildcards',
      }
  }
}

function describeOutdatedMachines(
  { feature, machines, others, isAnyDown }: Of<'outdated-machines'>,
  nameOf: MachineNamer,
): RefusalText {
  const names = machines.map(({ id, isUp }) => `${nameOf(id)}${isUp ? '' : ' (down)'}`)
  const upgrade = `upgrade ${machines.length === 1 ? 'that machine' : 'those machines'} first; "fleetctl list-machines" shows the versions`
  const downHint =
    'If a machine is permanently gone: "fleetctl machine revoke MACHINE", or without a CA "fleetctl machine forget MACHINE"'
  return {
    text: `${feature} needs a newer fleetd on ${names.join(', ')}${andMore(others)}`,
    hint: isAnyDown ? `${upgrade}. ${downHint}` : upgrade,
  }
}

function describeNoMachine({ unit, others, explanation, home }: Of<'no-machine'>): RefusalText {
  const text = `${unit}${andMore(others)} would fit on no machine`
  const change = 'change the unit or the machines'
  if (home === undefined)
    return { text, reasons: explanation, hint: `${change}, or add --force: the unit then waits for a machine` }
  const { machine, isLost, to, holders, backup } = home
  const reasons = isLost ? [...explanation, `its data is on ${machine}, which is lost`] : explanation
  const first = isLost ? 'bring that machine back, unless it was revoked' : change
  if (to === undefined) return { text, reasons, hint: first }
  const withData = isLost
    ? `or restore its backup first: fleetctl data restore ${backup} ${to}`
    : `or move it with its data first: fleetctl move ${backup} ${to} --with-data`
  const moveOf = (holder: string): string => `fleetctl move ${holder} ${to} --leave-data`
  const withoutData = holders.length === 0 ? `add --force, then: ${moveOf(unit)}` : holders.map(moveOf).join(' && ')
  // `destroy` leaves the home, but no record of the backups, so only `apply --restore` can reach them.
  const giveUp =
    isLost && holders.length > 0
      ? 'or give up that data, and then repeat your command (apply --restore starts new units from their backups)'
      : 'or, to start it without that data'
  const ways = [first, ...(backup === undefined ? [] : [withData]), `${giveUp}: ${withoutData}`]
  return { text, reasons, hint: ways.join('; ') }
}

const andMore = (count: number): string => (count === 0 ? '' : ` and ${count} more`)

const fileOf = ({ source }: RefusalFact): string => (source === undefined ? '' : `${source}: `)

const restoreLastHint = (unit: string): string => `restore its last backup: fleetctl data restore ${unit}`

const unsafeDataHint = ({ unit, transfer }: Of<'removes-unsafe-data' | 'destroys-unsafe-data'>): string =>
  transfer === undefined
    ? `restore it first: fleetctl data restore ${unit}`
    : 'wait until the move or restore has finished; to see the progress: fleetctl data list'

const describeCopyFailures = ({ failures }: Of<'no-majority' | 'copies-pending'>, nameOf: MachineNamer): string =>
  failures.map(({ machine, text }) => `; on ${nameOf(machine)}, ${text}`).join('')
