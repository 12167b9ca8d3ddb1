/** Draws what the operator does with the data of a folder that has `Backup=`, and faults that are aimed at it. */
import type { Vocabulary } from './draw-commands.ts'
import { backupPassword, defects, resticActions, writeFates } from './script.ts'

export const setBackupSecret = (folder: string): string =>
  `echo 'RESTIC_PASSWORD=${backupPassword}' | fleetctl secret set --yes ${folder}restic.env`

/** The ways to draw the other parts of a script. */
type Others = {
  readonly fault: (machine: string) => readonly string[]
  readonly command: () => readonly string[]
  readonly update: () => readonly string[]
  readonly setSecrets: readonly string[]
  readonly mayLoseDisk: () => boolean
}

export function drawBackupRound(words: Vocabulary, others: Others): readonly string[] {
  const { pick, maybe, weighted, hostName, folder } = words
  const unit = words.savedUnit()
  const [home, to] = [`@${unit}`, `@${unit}+${pick(1, 1, 2)}`]
  const move = `fleetctl move --yes --with-data ${unit} ${to}`
  const restore = (machine: string): string =>
    `fleetctl data restore --yes ${maybe(0.2, '--snapshot 00000001', '--snapshot 00000002')} ${unit} ${machine}`
  const recreate = `fleetctl apply --yes --restore ${folder}`
  const breakRestic = (action: string): string => `break-restic ${action} ${pick('fail', 'fail', 'hang')}`

  /** Something happens in one phase of the command's transfer. */
  function disturbed(command: string, ...actions: readonly string[]): readonly string[] {
    const action = pick(...actions)
    const meanwhile = weighted<() => readonly string[]>([
      [4, () => others.fault(pick(home, home, to, to, 'm1'))],
      [2, () => [`crash-leader ${pick(1, 2, 3, 4, 5, 7)} ${pick(...writeFates)} ${pick(1, 15)}`, 'sleep 20']],
      [1, () => (others.mayLoseDisk() ? [`lose-disk ${pick(home, to)}`, 'sleep 20', restore('')] : [])],
      [1, () => [`fleetctl data cancel ${unit}`]],
      [1, () => [`fleetctl move --yes --with-data ${words.savedUnit()} ${hostName()}`]],
      [3, others.command],
      [2, others.update],
    ])
    return weighted<() => readonly string[]>([
      [2, () => [command]],
      [1, () => [`timeout ${pick(0.055, 1, 3)} ${command}`, 'sleep 8']],
      [2, () => [breakRestic(action), `timeout 30 ${command}`, maybe(0.5, 'check'), maybe(0.7, 'repair-restic')]],
      [4, () => [`${command} &`, `await ${action}`, maybe(0.4, 'sleep 0.5', 'sleep 1'), ...meanwhile()]],
      [2, () => [`break-restic ${action} hang`, `${command} &`, `await ${action}`, ...meanwhile(), 'repair-restic']],
    ])()
  }

  return weighted<() => readonly string[]>([
    [7, () => disturbed(move, 'live', 'check', 'final', 'final', 'install', 'install')],
    [1, () => disturbed(`fleetctl drain --yes --with-data ${home}`, 'final', 'install')],
    [
      3,
      () => [
        `spoil ${to} ${pick(...defects)}`,
        ...disturbed(pick(move, move, `fleetctl drain --yes --with-data ${home}`, restore(to)), 'install'),
        `sleep ${pick(1, 12, 20)}`,
        'spoil m1 none',
      ],
    ],
    [
      1,
      () => [
        `fleetctl data backup ${unit}`,
        `echo 'RESTIC_PASSWORD=stale' | fleetctl secret set --yes ${folder}restic.env`,
      ],
    ],
    [4, () => disturbed(restore(pick('', to)), 'stage', 'install', 'install')],
    [2, () => disturbed(`fleetctl data verify ${unit}`, 'verify')],
    [2, () => [maybe(0.4, breakRestic(pick(...resticActions))), `fleetctl data backup ${unit} ${maybe(0.5, '&')}`]],
    [
      3,
      () => [
        `${others.mayLoseDisk() ? pick('lose-disk', 'lose-disk', 'cut') : pick('power-off', 'cut', 'stop-fleetd')} ${home}`,
        'sleep 20',
        restore(pick('', to)),
        maybe(0.6, 'repair m1 m2 m3 m4 m5'),
      ],
    ],
    // The home is silent, and its units go on writing. Without a pause, it still counts as up when the command is typed.
    [
      3,
      () => [
        `${pick('kill-fleetd', 'stop-fleetd')} ${home}`,
        maybe(0.7, 'sleep 20'),
        pick(restore(''), restore(to), `fleetctl move --yes --leave-data ${unit}`),
        maybe(0.5, `${restore(pick('', to))} --force`),
        maybe(0.6, 'repair m1 m2 m3 m4 m5'),
      ],
    ],
    [
      2,
      () => [
        maybe(0.5, `fleetctl destroy ${folder}`),
        `fleetctl destroy --have-backup-password ${folder}`,
        ...others.setSecrets,
        // Without its data, a plain apply must wait for the restore.
        ...(words.chance(0.4) ? [`fleetctl data remove --yes ${folder}`, `fleetctl apply --yes ${folder}`] : []),
        ...disturbed(recreate, 'stage', 'install'),
      ],
    ],
  ])()
}
