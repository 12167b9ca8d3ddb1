/** Draws the operator's folders of unit files, and edits of them. Times are seconds, shorter than real ones. */
import type { Draw } from './draw.ts'
import { stemOf } from './unit-files.ts'

type Kind = 'server' | 'database' | 'job' | 'other'
export type UnitFile = { path: string; readonly kind: Kind; settings: string }

export type Folder = {
  /** With its slash. */
  readonly name: string
  /** How the operator deploys it: `apply DIR/`, `start DIR/`, or `start` with the names of units. */
  readonly deployment: 'apply' | 'start-folder' | 'start-units'
  files: readonly UnitFile[]
}

const file = (path: string, kind: Kind, ...settings: readonly string[]): UnitFile => ({
  path,
  kind,
  settings: settings.join(' '),
})

/** One or two folders. */
export function drawFolders(draw: Draw): readonly Folder[] {
  if (draw.chance(0.2)) return [folderWithBackups(draw)]
  const [first, second] = [0, 1].map(() =>
    draw.pick(application, application, application, quadletFolder, quadletFolder, plainUnits),
  )
  return [...new Set([first, draw.chance(0.25) ? second : first])].flatMap((create) => create?.(draw) ?? [])
}

const serverSettings = ({ maybe }: Draw): string =>
  [
    maybe(0.6, 'start=1', 'start=3', 'start=8'),
    maybe(0.3, 'stop=1', 'stop=4', 'stop=4', 'stop=40', 'stop=40 TimeoutStopSec=5'),
    maybe(0.8, 'Restart=always', 'Restart=always RestartSec=3', 'Restart=on-failure'),
    maybe(0.9, 'ReadyTimeoutSec=20'),
    maybe(0.6, 'DrainSec=1', 'DrainSec=1', 'DrainSec=1', 'DrainSec=0', 'DrainSec=0', 'DrainSec=30'),
    maybe(0.5, 'MinReadySec=2'),
    maybe(0.15, 'Recover=no', 'Recover=restart'),
    maybe(0.4, 'MachineMetadata=pool=a'),
    maybe(0.15, 'Memory=5G'),
    maybe(0.05, 'crash=70'),
  ].join(' ')

/** The process outlives its unit. */
const lingers = (seconds: number): string => `stop=${seconds} TimeoutStopSec=1 SendSIGKILL=no`

const databaseSettings = ({ maybe }: Draw): string =>
  `Restart=always ${maybe(0.8, 'replay=5', 'replay=45')} ${maybe(0.9, 'ReadyTimeoutSec=20')} ${maybe(0.8, 'stop=3', 'DrainSec=0', 'stop=3 DrainSec=0', `${lingers(8)} DrainSec=0`)}`

/** With an env file, which may override the variable, only the machine knows the volume. */
const volumeInVariable = ({ maybe }: Draw, envFileChance = 0.6): string =>
  `Volume=\${DATA}:/data Environment=DATA=photos ${maybe(envFileChance, 'EnvironmentFile=-/etc/default/photos')}`

const updateSettings = ({ maybe, pick }: Draw): string =>
  [
    `Replicas=${pick(1, 2, 2, 3, 3, 4)}`,
    maybe(0.35, 'MaxUnavailable=2', 'MaxUnavailable=50%', 'MaxUnavailable=0 MaxSurge=1', 'MaxSurge=0', 'MaxSurge=2'),
    maybe(0.15, 'Canary=1'),
    maybe(0.1, 'AutoRollback=no'),
    maybe(0.1, 'Spread=pool'),
  ].join(' ')

const timedJob = ({ maybe, pick }: Draw, stem: string, suffix: string): readonly UnitFile[] => [
  file(`${stem}.${suffix}`, 'job', `work=${pick(2, 25, 50)}`, maybe(0.3, 'MachineMetadata=pool=a')),
  file(
    `${stem}.timer`,
    'other',
    // A timer that elapses every second fires right at each step.
    pick(
      'OnCalendar=*:*:5/20 Persistent=true',
      'OnCalendar=*:*:*',
      'OnCalendar=03:00',
      'OnActiveSec=5 OnUnitInactiveSec=20',
    ),
  ),
]

const sidekick = (path: string, main: string): UnitFile =>
  file(path, 'server', ...['BindsTo', 'After', 'MachineOf'].map((key) => `${key}=${main}@%i.service`))

function application(draw: Draw): Folder {
  const { chance, maybe, pick } = draw
  const [hasDatabase, hasMigration] = [chance(0.55), chance(0.3)]
  const after = hasMigration ? 'StartAfter=migrate.service' : maybe(hasDatabase ? 0.3 : 0, 'StartAfter=db.service')
  const secret = maybe(0.3, 'Secret=password')
  const port = pick('Port=auto', 'Port=auto', 'Port=auto', 'Port=8080')
  const files = [
    file(
      'shop/web@.service',
      'server',
      port,
      updateSettings(draw),
      serverSettings(draw),
      after,
      secret,
      maybe(0.5, 'ExecReload=/bin/true'),
    ),
    hasDatabase &&
      file(
        'shop/db.service',
        'database',
        'StateDirectory=shop Port=5432',
        databaseSettings(draw),
        maybe(0.5, secret, secret && 'Secret=user'),
      ),
    hasMigration &&
      file(
        'shop/migrate.service',
        'job',
        `work=${pick(1, 8, 40)} ReadyTimeoutSec=20`,
        maybe(0.3, 'RemainAfterExit=yes'),
        maybe(hasDatabase ? 0.6 : 0, 'StartAfter=db.service'),
      ),
    chance(0.3) && timedJob(draw, 'shop/dump', 'service'),
    chance(0.2) && sidekick('shop/side@.service', 'web'),
    chance(0.2) &&
      file(
        'shop/edge.service',
        'server',
        'Global=true Port=80',
        serverSettings(draw),
        maybe(0.3, 'ConditionPathExists=/etc/odd'),
      ),
    chance(0.12) &&
      file(
        'shop/queue@.service',
        'database',
        `Replicas=${pick(2, 4)} Port=auto StateDirectory=${pick('q', 'q-%i', 'q-%i')}`,
        databaseSettings(draw),
      ),
    chance(0.15) && file('shop/photos.service', 'database', volumeInVariable(draw), 'Port=82', databaseSettings(draw)),
    chance(0.15) &&
      file('shop/spool.service', 'database', 'Global=true StateDirectory=spool Port=25', databaseSettings(draw)),
  ]
  return { name: 'shop/', deployment: 'apply', files: files.flatMap((each) => each || []) }
}

function quadletFolder(draw: Draw): Folder {
  const { chance, pick } = draw
  const deployment = pick('apply', 'apply', 'start-folder')
  const install = 'WantedBy=multi-user.target'
  const volume = pick('notes', 'notes', 'disk.volume')
  const port = (number: number) => `PublishPort=${number}:80 Port=${number}`
  const files = [
    deployment === 'apply' && chance(0.5)
      ? file('notes/app@.container', 'server', port(8081), updateSettings(draw), serverSettings(draw))
      : file('notes/app.container', 'server', port(8081), install, serverSettings(draw)),
    chance(0.7) &&
      file('notes/pg.container', 'database', `Volume=${volume}:/data`, port(5433), install, databaseSettings(draw)),
    volume.endsWith('.volume') && file(`notes/${volume}`, 'other'),
    chance(0.5) && file('notes/wipe.container', 'job', 'work=3 manual=1'),
    chance(0.2) && timedJob(draw, 'notes/sync', 'container'),
  ]
  return { name: 'notes/', deployment, files: files.flatMap((each) => each || []) }
}

/** A web server, perhaps with a database, a migration and a worker. Each "file" is a service of `wiki/compose.yaml`. */
export function composeProject(draw: Draw): Folder {
  const { chance, maybe, pick } = draw
  const [hasDatabase, hasMigration] = [chance(0.7), chance(0.4)]
  const password = maybe(0.6, 'Password=first')
  const afterDatabase = maybe(hasDatabase ? 0.8 : 0, 'DependsOn=wiki-db')
  const port = (number: number) => `PublishPort=${number}:80 Port=${number} HealthCheck=tcp`
  const files = [
    file(
      'wiki/wiki-web.compose',
      'server',
      port(8082),
      serverSettings(draw),
      password,
      hasMigration ? 'WaitsFor=wiki-migrate' : afterDatabase,
    ),
    hasDatabase &&
      file(
        'wiki/wiki-db.compose',
        'database',
        'Volume=pages:/data',
        port(5434),
        databaseSettings(draw),
        password,
        maybe(0.3, backupSettings(draw)),
      ),
    hasMigration && file('wiki/wiki-migrate.compose', 'job', `work=${pick(1, 8, 40)}`, afterDatabase),
    chance(0.3) && file('wiki/wiki-worker@.compose', 'server', `Replicas=${pick(2, 3)} Restart=always`, afterDatabase),
  ]
  return { name: 'wiki/', deployment: 'apply', files: files.flatMap((each) => each || []) }
}

/** Two Compose projects on one network, which ties them to one machine. The first to be applied creates it. */
export function projectsOnOneNetwork(draw: Draw): readonly Folder[] {
  const project = (name: string, port: number, backup: string): Folder => {
    const ports = (number: number) => `PublishPort=${number}:80 Port=${number} HealthCheck=tcp Network=front`
    const db = file(
      `${name}/${name}-db.compose`,
      'database',
      'Volume=pages:/data',
      ports(port),
      databaseSettings(draw),
      backup,
    )
    const web = file(`${name}/${name}-web.compose`, 'server', ports(port + 3000), 'Restart=always ReadyTimeoutSec=20')
    return { name: `${name}/`, deployment: 'apply', files: draw.chance(0.4) ? [db, web] : [db] }
  }
  const projects = [
    project('wiki', 5434, backupSettings(draw)),
    project('blog', 5435, draw.maybe(0.6, backupSettings(draw))),
  ]
  return draw.chance(0.5) ? projects : projects.reverse()
}

/** A second copy of the database of `wiki/`, which names the same volume by mistake. Its plan must be refused. */
export const secondCopy = [
  'write trial/trial.service Volume=wiki_pages:/data Port=5434',
  'fleetctl apply --dry-run trial/',
  'rm trial/trial.service',
]

/** A database alone, with companions, as the instances of a template, or in a container. */
function folderWithBackups(draw: Draw): Folder {
  const { chance, maybe, pick } = draw
  const saved = (path: string, data: string): UnitFile =>
    file(path, 'database', data, databaseSettings(draw), backupSettings(draw))
  const db = saved('shop/db.service', 'StateDirectory=shop Port=5432')
  const uploads = file('shop/files.service', 'database', 'StateDirectory=uploads Port=81 MachineOf=db.service')
  const photos = file('shop/photos.service', 'database', volumeInVariable(draw, 0.2), 'Port=82 MachineOf=db.service')
  const [dump, timer] = timedJob(draw, 'shop/dump', 'service')
  const queue = saved('shop/queue@.service', `Replicas=${pick(2, 3)} MaxUnavailable=1 Port=auto StateDirectory=q-%i`)
  const migration = file('shop/migrate.service', 'job', `work=${pick(8, 40, 70)} StartAfter=db.service`)
  const files = [
    pick(
      [db],
      [db, migration],
      [db, uploads],
      [db, photos],
      [db, dump && { ...dump, settings: `${dump.settings} MachineOf=db.service` }, timer],
      [queue],
      [db, queue],
      [saved('shop/pg.container', 'Volume=shop:/data PublishPort=5433:80 Port=5433 WantedBy=multi-user.target')],
    ),
    chance(0.4) &&
      file('shop/web@.service', 'server', 'Port=auto Replicas=2', serverSettings(draw), maybe(0.3, 'Secret=password')),
  ]
  return { name: 'shop/', deployment: 'apply', files: files.flat().flatMap((each) => each || []) }
}

/** Most schedules never elapse in a run, which keeps it cheap. */
const backupSettings = ({ pick, maybe }: Draw): string =>
  `Backup=${pick('daily', 'daily', '*:*:7')} BackupPauseSec=${pick(10, 20, 60)} ${maybe(0.25, 'BackupMode=live', 'BackupMode=live BackupCommand=copy')}`

/** Whether a file has had `Backup=` from the beginning. */
export const hasBackup = ({ settings }: UnitFile): boolean => settings.includes('Backup=')

function plainUnits(draw: Draw): Folder {
  const { chance, maybe } = draw
  const files = [
    file(
      'units/api@.service',
      'server',
      'Port=auto',
      maybe(0.8, 'MaxUnavailable=1'),
      maybe(0.4, 'Conflicts=api@*.service'),
      serverSettings(draw),
      'ExecReload=/bin/true',
    ),
    chance(0.3) && sidekick('units/announce@.service', 'api'),
    chance(0.4) &&
      file('units/ledger.service', 'database', 'StateDirectory=ledger Sticky=yes Port=7000', databaseSettings(draw)),
    chance(0.3) &&
      file(
        'units/lock.service',
        'server',
        `AtMostOne=true Restart=always ${draw.pick('TimeoutStopSec=2', lingers(25))}`,
      ),
    chance(0.3) &&
      file('units/monitor.service', 'server', 'Global=true Restart=always', maybe(0.3, 'ConditionPathExists=/etc/odd')),
    chance(0.3) && file('units/import.service', 'job', `work=${draw.pick(2, 30)}`),
    chance(0.2) && timedJob(draw, 'units/report', 'service'),
  ]
  return { name: 'units/', deployment: 'start-units', files: files.flatMap((each) => each || []) }
}

/** The settings that make a version bad. A good version clears them. */
const defects: Readonly<Record<Kind, readonly string[]>> = {
  server: ['crash=0.2', 'crash=2', 'crash=12', 'crash=20', 'hang=1', 'ConditionPathExists=/etc/missing'],
  database: ['crash=2', 'hang=1'],
  job: ['status=1'],
  other: [],
}

/** Draws the lines of one edit, and notes renamed and removed files in the folders. */
export function drawEdit(draw: Draw, folder: Folder, all: readonly Folder[], version: number): readonly string[] {
  const { pick, weighted } = draw
  const target = pick(...folder.files.filter(({ kind }) => kind !== 'other'))
  const { path, kind } = target
  const others = folder.files.filter((each) => each !== target)
  const cleared = [...new Set(defects[kind].map((defect) => defect.replace(/=.*/, '=')))].join(' ')
  const edit = (settings: string) => () => [`edit ${path} ${settings}`]
  const moveTo = (to: string): readonly string[] => {
    target.path = to
    return [`mv ${path} ${to}`]
  }
  const isReferenced = others.some(
    (each) => each.settings.includes(`=${stemOf(path)}`) || stemOf(each.path) === stemOf(path),
  )
  // A Compose service is a job only while another waits for it. Without that, its end is a failure.
  const awaitsJob = target.settings.includes('WaitsFor=')
  const mayLeave = !isReferenced && !awaitsJob && others.some((each) => each.kind !== 'other')
  // A service of Compose would get another name in another project.
  const neighbour = all.find((each) => each !== folder && each.deployment === 'apply' && !path.endsWith('.compose'))
  return weighted([
    [8, edit(`version=${version} ${cleared}`)],
    [kind === 'server' ? 8 : 2, edit(`version=${version} ${pick(...defects[kind])}`)],
    [target.settings.includes('Replicas=') ? 2 : 0, edit(`Replicas=${pick(1, 2, 3, 5)}`)],
    [1, edit(pick('MachineMetadata=pool=a', 'MachineMetadata=pool=b', 'MachineMetadata=', 'Memory=5G'))],
    [
      target.settings.includes('Password=') ? 3 : 0,
      edit(`version=${version} Password=${pick('second', 'third', 'wrong')}`),
    ],
    [kind === 'job' ? 2 : 0, edit(`version=${version} work=${pick(1, 40)}`)],
    [
      target.settings.includes('StateDirectory=') ? 1 : 0,
      edit(`StateDirectory=${stemOf(path)}-data${version}${path.includes('@') ? '-%i' : ''}`),
    ],
    [isReferenced ? 0 : 2, () => moveTo(path.replace(/\d*(?=@?\.)/, `${version}`))],
    [
      mayLeave ? 1 : 0,
      () => {
        folder.files = others
        if (neighbour === undefined) return [`rm ${path}`]
        neighbour.files = [...neighbour.files, target]
        return moveTo(path.replace(folder.name, neighbour.name))
      },
    ],
  ])()
}
