// biome-ignore-all lint/suspicious/noTemplateCurlyInString: variables of unit files
import { readOptionsOrEmpty } from '@cluster/unit-file/internal'
import { assert, expect, it } from 'vitest'
import { readBackupSet } from '../data/backup-set.ts'
import { buildRevision } from './build-revision.ts'
import { createSourceTree } from './source-tree.ts'

const service = (lines: string, fleet: string): string =>
  `[Service]\nExecStart=/bin/serve\n${lines}\n[X-Fleet]\n${fleet}\n`
const build = (files: Record<string, string>) => buildRevision({ name: 'shop', files: createSourceTree(files) })

/** The backup set of an application whose units all share a machine. */
function setOf(files: Record<string, string>) {
  const built = build(files)
  assert(built.ok, JSON.stringify(built))
  const members = built.value.revision.groups.map(({ name, text, targetState }) => ({
    name,
    options: readOptionsOrEmpty(text),
    isLaunched: targetState === 'launched',
  }))
  return readBackupSet('shop', 'fleet-backup-db.service', members)
}

it('companions have one backup, with the volumes of all and the options to create them', () => {
  const set = setOf({
    'big.volume': '[Volume]\nVolumeName=big\nDevice=/srv/disk\nType=none\nOptions=bind\n',
    'db.container': '[Container]\nImage=docker.io/library/db\nVolume=big.volume:/data\n[X-Fleet]\nBackup=03:30\n',
    'web.container':
      '[Container]\nImage=docker.io/library/web\nVolume=uploads:/data\nVolume=/etc/localtime:/etc/localtime\n',
  })
  expect(set).toMatchObject({ schedule: '03:30', mode: 'stop', keep: { daily: 7, weekly: 4, monthly: 6 } })
  expect(set?.units.filter((name) => name.includes('backup'))).toEqual([
    'fleet-backup-db.service',
    'fleet-backup-db.timer',
  ])
  expect(set?.writers).toEqual(['db.service', 'web.service'])
  expect(set?.places).toMatchObject([
    { place: { name: 'big' }, create: expect.arrayContaining(['create', 'device=/srv/disk']) },
    { place: { name: 'uploads' }, create: undefined },
  ])
})

it('files and sockets of the machine, and excluded places, are not saved', () => {
  const paths = 'BindPaths=/etc/localtime /var/run/docker.sock /srv/media /var/lib/shop/wal'
  const fleet = 'Backup=daily\nBackupKeep=24h 2y\nBackupExclude=/srv/media /var/lib/shop/cache/'
  const set = setOf({ 'db.service': service(`StateDirectory=shop\n${paths}`, fleet) })
  expect(set?.places).toEqual([{ place: { kind: 'state', name: 'shop' }, excludes: ['cache'], followed: ['wal'] }])
  expect([set?.excluded, set?.keep]).toEqual([['path:/srv/media'], { hourly: 24, yearly: 2 }])
})

it.each([
  ['', { mode: 'stop', pauseMs: 300_000, keep: { daily: 7, weekly: 4, monthly: 6 } }],
  [
    'BackupMode=live\nBackupPauseSec=9\nBackupKeep=1h 2d 3w 4m 5y',
    { mode: 'live', pauseMs: 9000, keep: { hourly: 1, daily: 2, weekly: 3, monthly: 4, yearly: 5 } },
  ],
])('a set with %j has the settings %j', (lines, settings) =>
  expect(setOf({ 'db.service': service('StateDirectory=a', `Backup=daily\n${lines}`) })).toMatchObject(settings),
)

it('each unit of a set has its own BackupCommand=, as it is written', () => {
  const command = `sqlite3 /data/a.db ".backup '$DIRECTORY/.fleet-copy/a.db'"`
  const set = setOf({
    'db.service': service('StateDirectory=a', 'Backup=daily\nBackupMode=live\nBackupCommand=dump %p'),
    'web.container': `[Container]\nImage=localhost/web:1\nVolume=web:/data\n[X-Fleet]\nMachineOf=db.service\nBackupCommand=${command}\n`,
  })
  expect(set?.commands).toEqual([
    { unit: 'db.service', command: 'dump db' },
    { unit: 'web.service', command },
  ])
})

it.each([
  ['StateDirectory=shop/wal', ['wal']],
  ['BindReadOnlyPaths=-%S/shop/conf:/conf', ['conf']],
  ['EnvironmentFile=-/var/lib/private/shop/./a/env', ['a/env']],
  ['EnvironmentFile=-/var/lib/s*/conf/*.env\nEnvironmentFile=/var/lib/x*/env', ['conf/*.env']],
  ['LoadCredential=key:/var/lib/shop/key\nStandardOutput=append:/var/lib/shop/log', ['key', 'log']],
  ['Environment=D=/var/lib/shop\nExecStartPre=+/bin/chown app ${D}/db', ['db']],
  ['ExecStartPre=/usr/bin/podman run -v /var/lib/shop/www:/var/lib/shop/inside:ro busybox', ['www']],
  ['ExecStartPre=/var/lib/shop/venv/python\nEnvironmentFile=/var/lib/shopping/env', undefined],
])('with %j, root follows these paths inside the place: %j', (lines, followed) => {
  const set = setOf({ 'db.service': service(`StateDirectory=shop\n${lines}`, 'Backup=daily') })
  expect(set?.places.map((place) => place.followed)).toEqual([followed])
})

it('apply warns of a sticky companion whose data no line names', () => {
  const files = { 'db.service': service('StateDirectory=a', 'Backup=daily') }
  const warningsWith = (fleet: string) => {
    const built = build({ ...files, 'files.service': service('', `MachineOf=db.service\n${fleet}`) })
    return built.ok ? built.value.warnings.filter(({ message }) => message.includes('declares no data')) : built.error
  }
  expect(warningsWith('Sticky=yes')).toMatchObject([{ severity: 'warning', path: 'files.service', line: 6 }])
  expect(warningsWith('')).toEqual([])
})

it.each(['${UPLOADS}', 'unnamed:${UPLOADS}/'])('BackupExclude=%s leaves out a path in a variable', (word) => {
  const lines = 'StateDirectory=a\nExecStartPre=/usr/bin/podman run -v ${UPLOADS}:/a localhost/init:1'
  const set = setOf({ 'db.service': service(lines, `Backup=daily\nBackupExclude=${word}`) })
  expect(set?.excluded).toEqual(['unnamed:${UPLOADS}'])
})

it('only the place of a job that has yet to run may be missing', () => {
  const set = setOf({
    'db.service': service('StateDirectory=shop', 'Backup=daily'),
    'dump.service': service('Type=oneshot\nStateDirectory=dumps', 'MachineOf=db.service'),
    'dump.timer': '[Timer]\nOnCalendar=daily\n',
  })
  expect(set?.places.map(({ isOptional }) => isOptional)).toEqual([undefined, true])
})

it.each([
  ['StateDirectory=a', 'Backup=sometimes', 'not a valid value'],
  ['StateDirectory=a', 'Backup=daily\nBackupKeep=7', 'not a valid value'],
  ['StateDirectory=a', 'BackupMode=live', 'only beside Backup='],
  ['StateDirectory=a', 'BackupKeep=7d', 'only beside Backup='],
  ['StateDirectory=a', 'BackupPauseSec=9', 'only beside Backup='],
  ['StateDirectory=a', 'BackupExclude=state:a', 'only beside Backup='],
  ['StateDirectory=a\nExecStartPre=/usr/bin/docker compose up', 'Backup=daily', 'only the machine knows'],
  [
    'StateDirectory=a\nExecStartPre=/usr/bin/podman run -v ${A}:/a localhost/a:1',
    'Backup=daily',
    'only the machine knows',
  ],
  ['StateDirectory=a', 'BackupCommand=dump', 'only beside Backup='],
  ['StateDirectory=a', 'Backup=daily\nBackupCommand=dump', 'works only with BackupMode=live'],
  ['StateDirectory=a\nType=oneshot', 'Backup=daily\nBackupMode=live\nBackupCommand=dump', 'keeps running'],
  ['StateDirectory=a', 'Backup=daily\nGlobal=true', 'Global='],
  ['StateDirectory=a', 'Backup=daily\nSticky=no', 'Sticky=no'],
  ['StateDirectory=a', 'Backup=daily\nBackupExclude=/srv/typo', 'matches no data'],
  ['', 'Backup=daily', 'have no data'],
])('a service with %j and %j is refused at its line', (lines, fleet, message) => {
  const built = build({ 'db.service': service(lines, fleet) })
  assert(!built.ok)
  expect(built.error).toContainEqual(
    expect.objectContaining({ severity: 'error', path: 'db.service', message: expect.stringContaining(message) }),
  )
})

it.each([
  ['web.service', 'MachineOf=db.service\nBackup=hourly', 'their settings differ'],
  ...['BackupMode=live', 'BackupKeep=1d', 'BackupPauseSec=9'].flatMap((line) => [
    ['web.service', `MachineOf=db.service\nBackup=daily\n${line}`, 'their settings differ'],
    ['web.service', `MachineOf=db.service\n${line}`, 'only beside Backup='],
  ]),
  ['fleet-backup-web.service', '', 'is reserved'],
])('%s with %j is refused beside a database', (path, fleet, message) => {
  const built = build({ 'db.service': service('StateDirectory=a', 'Backup=daily'), [path]: service('', fleet) })
  expect(built).toMatchObject({ error: [{ path, message: expect.stringContaining(message) }] })
})

it.each(['BackupMode=live', 'BackupKeep=1d', 'BackupPauseSec=9'])(
  'a companion with another %s is refused, with or without its own Backup=',
  (line) => {
    const db = service('StateDirectory=a', 'Backup=daily')
    for (const own of ['', 'Backup=daily'])
      expect(
        build({ 'db.service': db, 'web.service': service('', `MachineOf=db.service\n${own}\n${line}`) }),
      ).toMatchObject({
        error: [{ path: 'web.service' }],
      })
  },
)

it.each<[string, Record<string, string>]>([
  ['cannot differ between instances', { 'db@1.service': service('StateDirectory=a', 'Backup=daily') }],
  [
    'so they have one backup',
    {
      'db@.service': service('StateDirectory=a-%i', 'Replicas=2\nMachineOf=web.service\nBackup=daily'),
      'web.service': service('StateDirectory=b', ''),
    },
  ],
  [
    'only the machine knows',
    {
      'db.service': service('StateDirectory=a', 'Backup=daily'),
      'web.service': service('ExecStartPre=/usr/bin/podman run -v ${A}:/a localhost/a:1', 'MachineOf=db.service'),
    },
  ],
  [
    'only the machine knows',
    {
      'db.service': service(
        'StateDirectory=a\nExecStartPre=/usr/bin/podman run -v ${A}:/a -v ${B}:/b localhost/a:1',
        'Backup=daily\nBackupExclude=${A}',
      ),
    },
  ],
])('a backup that would miss data is refused: %s (%#)', (message, files) =>
  expect(build(files)).toMatchObject({
    error: expect.arrayContaining([
      expect.objectContaining({ severity: 'error', message: expect.stringContaining(message) }),
    ]),
  }),
)

it('each instance of a template has its own backup on its own machine, which catches up after a downtime', () => {
  const built = build({ 'db@.service': service('StateDirectory=db-%i', 'Replicas=2\nBackup=03:30') })
  assert(built.ok)
  expect(
    built.value.revision.groups
      .slice(1)
      .map(({ name, replicas, targetState, text }) => [
        `${name} ${replicas} ${targetState}`,
        ...(text.match(/^(?:OnCalendar|Persistent|MachineOf)=.*/gm) ?? []),
      ]),
  ).toEqual([
    ['fleet-backup-db@.service 2 loaded', 'MachineOf=db@%i.service'],
    ['fleet-backup-db@.timer 2 launched', 'OnCalendar=03:30', 'Persistent=true', 'MachineOf=db@%i.service'],
  ])
})
