/** Draws the script of a seed: a cluster, folders, their deployment, and then edits, commands and faults. Pure. */
import { createDraw } from './draw.ts'
import { drawBackupRound, setBackupSecret } from './draw-backups.ts'
import { createVocabulary, drawnCommands, drawPrediction, type Vocabulary } from './draw-commands.ts'
import {
  composeProject,
  drawEdit,
  drawFolders,
  type Folder,
  hasBackup,
  projectsOnOneNetwork,
  secondCopy,
} from './draw-folders.ts'
import { writeFates } from './script.ts'
import { stemOf } from './unit-files.ts'

export function drawScript(seed: number): readonly string[] {
  const draw = createDraw(seed)
  const { pick, maybe, weighted } = draw
  const machineCount = pick(1, 2, 2, 3, 3, 3, 3, 4, 4, 5)
  const members = machineCount < 3 ? pick(1, 1, 0) : pick(3, 3, 0)
  const isShared = seed % 16 === 11
  const folders = isShared ? projectsOnOneNetwork(draw) : seed % 8 === 7 ? [composeProject(draw)] : drawFolders(draw)
  // Each version of a large file is hashed on every member, so only a quarter of the seeds have one.
  if (members > 0 && seed % 4 === 0) for (const folder of folders) addLargeFile(folder)
  const wordsOf = (folder: Folder) => createVocabulary(draw, folder, machineCount)
  const lines = [
    `cluster machines=${machineCount} members=${members} ${maybe(0.3, 'view=slice')}`,
    ...folders.flatMap((folder) => setUp(folder, wordsOf(folder))),
  ]
  // Swarm testing: each seed has its own mix, so that some have no faults and others hardly anything else.
  const [edits, commands, faults] = [pick(1, 3, 6), pick(2, 6, 9), pick(0, 2, 5)]
  const rounds = pick(3, 5, 8)
  // The store must keep its quorum, and the data needs another machine.
  const mayLoseDisk = () => machineCount > 1 && members !== 1 && !lines.some((line) => line.startsWith('lose-disk'))
  for (let version = 2; version < 2 + rounds; version++) {
    const folder = pick(...folders)
    const words = wordsOf(folder)
    const update = () => [
      ...Array.from({ length: pick(1, 1, 2, 3) }, () => drawEdit(draw, folder, folders, version)).flat(),
      ...(folder.deployment === 'apply' && draw.chance(0.2)
        ? [`verify fleetctl diff ${folder.name}`]
        : disturb(words, deploy(words, '--replace', maybe(0.3, words.secretFiles('--secret'))), faults)),
    ]
    const command = () => disturb(words, drawCommand(words), faults)
    const fault = (machine: string) => drawFault({ ...words, machine: () => machine })
    const withData = () =>
      drawBackupRound(words, { fault, command, update, setSecrets: setSecrets(folder), mayLoseDisk })
    const round = weighted([
      [folder.files.some(hasBackup) ? 20 : 0, withData],
      [edits, update],
      [commands, command],
      [faults, () => drawFault(words)],
      [folder.files.some(hasData) ? 3 : 0, () => drawEmptiedDisk(words, folder, update)],
      [1, () => [`verify fleetctl ${drawPrediction(words)}`]],
      [1, () => ['remedy']],
      [isShared ? 3 : 0, () => secondCopy],
    ])
    lines.push(...round(), maybe(0.3, 'sleep 1', 'sleep 5', 'sleep 20'), maybe(0.25, 'check'))
  }
  return [...lines, 'settle'].map((line) => line.replace(/ +/g, ' ').trim()).filter((line) => line !== '')
}

/** Gives the web server of an application a program that is too large for the store. */
function addLargeFile({ files }: Folder): void {
  for (const each of files) if (each.path === 'shop/web@.service') each.settings += ' File=web.bin'
}

function setSecrets({ files, name }: Folder): readonly string[] {
  const hasSecret = files.some(({ settings }) => settings.includes('Secret='))
  return [
    ...(hasSecret
      ? [`fleetctl secret set --from-file password=values/first --from-file user=values/first ${name}`]
      : []),
    ...(files.some(hasBackup) ? [setBackupSecret(name)] : []),
  ]
}

function setUp(folder: Folder, words: Vocabulary): readonly string[] {
  const { files, deployment } = folder
  const secrets = setSecrets(folder)
  return [
    ...files.map(({ path, settings }) => `write ${path} ${settings}`),
    ...(secrets.length > 0 || files.some(({ path }) => path.endsWith('.compose'))
      ? ['fleetctl secret init', ...secrets]
      : []),
    deployment === 'start-units' && words.timedFiles() !== '' ? `fleetctl load ${words.timedFiles()}` : '',
    `fleetctl ${deploy(words, '')}`,
  ]
}

const deploy = ({ deployment, folder, launchedFiles }: Vocabulary, startFlag: string, applyFlags = ''): string =>
  deployment === 'apply'
    ? `apply --yes --prune ${applyFlags} ${folder}`
    : `start ${startFlag} ${deployment === 'start-folder' ? folder : launchedFiles()}`

const drawCommand = (words: Vocabulary): string =>
  words.weighted(
    Object.entries(drawnCommands).map(([name, [weight, operands, needs]]) => [
      needs === undefined || words.deployment === 'apply' ? weight : 0,
      () => `${name} ${operands(words)}`,
    ]),
  )()

/** Types the command: to its end, interrupted, beside the next steps, or while the leader crashes. */
function disturb({ pick, weighted }: Vocabulary, command: string, faultWeight: number): readonly string[] {
  const input = command.startsWith('secret set') ? `echo ${pick('second', 'third', 'wrong')} |` : ''
  const line = `${input} fleetctl ${command}`
  return weighted([
    [12, [line]],
    [2, [`${input} timeout ${pick(0.025, 0.055, 0.095, 3, 10)} fleetctl ${command}`]],
    [4, [`${line} &`, pick('', 'sleep 1', 'sleep 7')]],
    [
      faultWeight,
      [`crash-leader ${pick(...Array(pick(8, 40)).keys()) + 1} ${pick(...writeFates)} ${pick(1, 15)}`, line],
    ],
  ])
}

/** A fault, and mostly its end. Sometimes the operator acts or looks meanwhile. */
function drawFault(words: Vocabulary): readonly string[] {
  const { pick, maybe, weighted, machine, hostName, unit } = words
  const meanwhile = [
    `sleep ${pick(1, 8, 20, 20, 30)}`,
    maybe(0.5, 'check'),
    maybe(0.3, `timeout 20 fleetctl ${drawCommand(words)}`),
  ]
  // After a minute and a half, the machine is drained.
  const duringHang = [maybe(0.7, 'sleep 40', 'sleep 100'), ...meanwhile]
  const fault = pick('power-off', 'power-off', 'cut', 'cut', 'stop-fleetd', 'kill-fleetd', 'shut-down')
  const victim = unit()
  return weighted([
    [7, [`${fault} ${machine()} ${maybe(0.15, hostName())}`, ...meanwhile, maybe(0.7, 'repair m1 m2 m3 m4 m5')]],
    [
      2,
      [`hang-systemd ${machine()}`, maybe(0.4, `kill ${victim}`), ...duringHang, maybe(0.7, 'repair m1 m2 m3 m4 m5')],
    ],
    [2, [`slow-leader ${pick(0.6, 1.3, 1.3, 2.5)} ${pick(10, 30)}`, ...meanwhile]],
    [1, ['stop-store', ...meanwhile, 'start-store']],
    [3, Array.from({ length: pick(1, 1, 4) }, () => [`kill ${victim}`, `sleep ${pick(3, 8)}`]).flat()],
  ])
}

const hasData = ({ settings }: Folder['files'][number]): boolean => /StateDirectory=|Volume=/.test(settings)

/** A machine loses the files of its units, something starts them, and mostly the operator does what `status` says. */
function drawEmptiedDisk(words: Vocabulary, { files }: Folder, update: () => readonly string[]): readonly string[] {
  const { pick, maybe, weighted } = words
  const stem = stemOf(pick(...files.filter(hasData)).path)
  const [home, empty] = [`@${stem}`, `empty-disk @${stem}`]
  const loss = weighted<() => readonly string[]>([
    [3, () => [`power-off ${home}`, empty, `sleep ${pick(1, 20)}`, `repair ${home}`]],
    [2, () => [empty, `kill ${stem}`]],
    [1, () => [`stop-fleetd ${home}`, empty, `kill ${stem}`, 'sleep 3', `repair ${home}`]],
    [2, () => [empty, `timeout 20 fleetctl restart '${stem}*'`]],
    [1, () => [empty, ...update()]],
  ])
  return ['sleep 10', ...loss(), 'sleep 15', maybe(0.5, 'check'), maybe(0.7, 'remedy')]
}
