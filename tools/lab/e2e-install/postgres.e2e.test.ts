/** The blocks of docs/databases.md in several orders, under inserts and with an S3 server, and SQLite in a podman volume. */
import { cpSync, realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { runOrThrow } from '../src/command.ts'
import { machinesRunning } from '../src/unit-on-machine.ts'
import { until } from '../src/until.ts'
import { attempt, openDataCluster, untilSucceeds, workers, writeFiles } from './data-lab.ts'
import type { GuideLab } from './guide.ts'
import { askScript, block, exampleFiles } from './postgres-lab.ts'

let cluster: GuideLab
const sh = (script: string, machine = 'm1'): Promise<string> => cluster.sh(machine, `exec 2>&1; cd /home\n${script}`)
const ask = (statement: string) => untilSucceeds(cluster, 'm1', `sh /home/ask 5432 <<'END'\n${statement}\nEND`)
const pathOf = async (program: string): Promise<string> =>
  realpathSync((await runOrThrow('sh', ['-c', `command -v ${program}`])).trim())

const resticEnvironment = block('file:restic.env').replace('https://s3.example.org', 'http://172.30.0.11:8333')
const copyNotes = 'sqlite3 /data/notes.db ".backup /data/.fleet-copy/notes.db"'

const files = {
  ...exampleFiles('examples/postgres'),
  'restic.env': resticEnvironment,
  's3.json': JSON.stringify({
    identities: [
      { name: 'backups', credentials: [{ accessKey: 'the-key', secretKey: 'its-secret' }], actions: ['Admin'] },
    ],
  }),
  ask: askScript,
  /** The witness keeps one connection. PostgreSQL prints an ID only after its row is committed. */
  insert: `while sleep 0.5; do
  while echo 'insert into rows default values returning id;'; do sleep 0.1; done | sh /home/ask 5432 >> /home/witness
  echo failed >> /home/witness
done`,
  'notes/notes.volume': '[Volume]',
  /** Its rows stay in the log, so the file of the database alone has none. */
  'notes/write': `trap 'exit 0' TERM
{ echo 'pragma journal_mode = wal; pragma wal_autocheckpoint = 0; create table if not exists notes (n);'
  while echo 'insert into notes values (1);'; do sleep 0.1; done; } | sqlite3 /data/notes.db &
wait`,
  /** The lab has no image of SQLite, so this mounts the machine's. */
  'notes/notes.container': `[Container]
Image=docker.io/library/busybox
Exec=/bin/sh /write
Network=host
Volume=notes.volume:/data
Volume=./write:/write:ro
Volume=/usr:/usr:ro
Volume=/usr/lib:/lib:ro
Volume=/usr/lib64:/lib64:ro
[Service]
Restart=always
[X-Fleet]
MinReadySec=2
Backup=daily
BackupMode=live
BackupCommand=${copyNotes}`,
}

const witnessed = async (): Promise<readonly string[]> => (await sh('cat witness')).trim().split('\n')
const acknowledged = async () => (await witnessed()).filter((line) => /^[\da-f-]{36}$/.test(line))

async function untilMoreRows(): Promise<readonly string[]> {
  const before = (await acknowledged()).length
  return until(acknowledged, { what: 'new rows', everyMs: 500, is: ({ length }) => length > before + 5 })
}

/** The rows that a restore has rightly taken away. */
const undone = new Set<string>()
const storedRows = async () => new Set((await ask('select id from rows')).split('\n'))

/** Waits for further inserts, and checks that the database is sound and has each row that it has acknowledged. */
async function expectEveryRow(): Promise<void> {
  const ids = await untilMoreRows()
  const stored = await storedRows()
  expect(ids.filter((id) => !stored.has(id) && !undone.has(id))).toEqual([])
  await ask("select bt_index_check('rows_pkey', true)")
}

/** Types a block that makes a snapshot. Gives the rows that the snapshot must have, and one that it cannot have. */
async function saving(script: string) {
  const had = new Set(await acknowledged())
  await sh(script)
  await untilMoreRows()
  return { had, later: (await untilMoreRows()).at(-1) ?? '' }
}

async function restore({ had, later }: Awaited<ReturnType<typeof saving>>, script = block('db:restore')) {
  await sh(script)
  for (const id of await acknowledged()) if (!had.has(id)) undone.add(id)
  expect((await storedRows()).has(later)).toBe(false)
  await expectEveryRow()
}

const homeOf = async (unit: string): Promise<string> => (await machinesRunning(cluster.lab, `${unit}.service`)).join()
const otherNode = async (unit: string): Promise<string> => ((await homeOf(unit)) === 'm2' ? 'node3' : 'node2')
const moveBlock = async (): Promise<string> => block('db:move').replace('node3', await otherNode('db'))
const majorVersion = async (): Promise<number> => Number.parseInt(await ask('show server_version'), 10)

beforeAll(async () => {
  cluster = await openDataCluster(['postgresql', 'sqlite3'])
  await writeFiles(cluster, 'm1', files)
  cpSync(await pathOf('weed'), `${cluster.downloads}/weed`)
  await sh(`mkdir s3; systemd-run --unit s3 /root/download/weed server -dir=/home/s3 -ip=172.30.0.11 -s3 \\
    -s3.config=/home/s3.json -volume.max=30 -master.volumeSizeLimitMB=500`)
  await untilSucceeds(cluster, 'm1', 'curl -s http://172.30.0.11:8333/ | grep AccessDenied')
}, 900_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())
beforeEach(({ onTestFailed }) =>
  onTestFailed(async () =>
    console.error((await attempt(cluster, "fleetctl status || true; fleetctl logs -n 60 '*'")).output),
  ),
)

it('the example runs unchanged, and psql and pg_dump work in it', async () => {
  expect(await sh(`${block('db:prepare')}\n${block('db:apply')}`)).toContain('db.service is backed up')
  await ask(`create extension amcheck; create table rows (id uuid primary key default gen_random_uuid());
    create table ballast as select n, md5(n::text) from generate_series(1, 200000) n`)
  const printed = await untilSucceeds(cluster, 'm1', `cd /home; exec < /dev/null; ${block('db:connect')}`)
  expect(printed.match(/PostgreSQL \d+/g)).toHaveLength(2)
  await sh(`grep -q 'CREATE TABLE public.rows' dump.sql
    touch witness; systemd-run --unit insert -p IgnoreSIGPIPE=no sh /home/insert`)
  await expectEveryRow()
})

it('the example is backed up without a failed insert, verified, and restored after a change of the password', async () => {
  const before = (await witnessed()).length
  const snapshot = await saving(block('db:backup'))
  expect(await sh(block('db:verify'))).toContain('db.service is verified')
  expect((await witnessed()).slice(before)).not.toContain('failed')
  await ask("alter system set log_statement = 'all'")
  const old = (await sh('cat db-password')).trim()
  await sh(block('db:password'))
  await expectEveryRow()
  await restore(snapshot)
  const login = await attempt(cluster, `PGPASSWORD=${old} psql -h db.cluster.internal -U postgres -c ''`)
  expect(login.output).toContain('password authentication failed')
  const journal = await sh('journalctl -o cat', await homeOf('db'))
  for (const password of [old, (await sh('cat db-password')).trim()]) expect(journal.includes(password)).toBe(false)
})

it('a move after a restore loses no row, and its own snapshot can be restored', async () => {
  const from = await homeOf('db')
  const snapshot = await saving(await moveBlock())
  expect(await homeOf('db')).not.toBe(from)
  await expectEveryRow()
  await sh(block('db:remove').replace('node2', from.replace('m', 'node')))
  await sh('test ! -e /var/lib/store', from)
  await restore(snapshot)
})

it('a move fails, and a backup waits, while a command of "fleetctl run" has the data', async () => {
  const [home, mark] = [await homeOf('db'), '/var/lib/store/task']
  const task = sh(`fleetctl run db -- sh -c 'touch ${mark}; while test -e ${mark}; do sleep 1; done' < /dev/null`)
  await untilSucceeds(cluster, home, `test -e ${mark}`)
  expect(await attempt(cluster, await moveBlock())).toEqual({
    code: 1,
    output: expect.stringContaining('"fleetctl run db.service" is using the data'),
  })
  const backup = sh('fleetctl data backup db')
  await untilSucceeds(cluster, 'm1', `fleetctl logs fleet-backup-db.service | grep 'Waiting until "fleetctl run'`)
  await sh(`rm ${mark}`, home)
  await Promise.all([task, backup])
})

it('a backup command has the user of its unit, is ended at its time limit, and shows no secret', async () => {
  const withCommand = (command: string) =>
    attempt(
      cluster,
      `cp examples/postgres/db.service store; printf '%s\\n' 'BackupCommand=${command}' BackupPauseSec=10 >> store/db.service
      fleetctl apply --yes store/; fleetctl data backup db`,
    )
  const failed = await withCommand('echo $(id -un) $(cat $CREDENTIALS_DIRECTORY/db-password); exit 3')
  expect(failed).toMatchObject({ code: 1, output: expect.stringContaining('status 3: postgres [secret]') })
  expect(await sh('fleetctl logs fleet-backup-db.service')).toContain('postgres [secret]')
  expect((await withCommand('sleep 4321')).output).toContain('has not ended within BackupPauseSec=10')
  const home = await homeOf('db')
  expect(await sh('systemctl list-units --all --no-legend "fleet-session-*"; ls -A /var/lib/store', home)).toMatch(
    /^\d+\n$/,
  )
  await sh('cp examples/postgres/db.service store; fleetctl apply --yes store/')
})

it('an upgrade keeps the rows, and the restore of an older snapshot brings the old version back', async () => {
  // Debian has one major version in each release, so the second one is conda-forge's. It finds its files by their prefix.
  const prefix = dirname(dirname(await pathOf('pg_upgrade')))
  cpSync(prefix, `${cluster.downloads}/17`, { recursive: true, verbatimSymlinks: true })
  for (const machine of workers)
    await sh(
      `for at in ${prefix} /usr/lib/postgresql/17; do mkdir -p $at; mount --bind /root/download/17 $at; done`,
      machine,
    )
  const old = await saving(block('db:backup'))
  const [id] = /\b[\da-f]{8}\b/.exec(await sh('fleetctl data list --snapshots db')) ?? []
  expect((await attempt(cluster, 'fleetctl run db -- sh db.sh upgrade 17')).output).toContain('The database runs')

  await sh(block('db:upgrade'))
  await expectEveryRow()
  await restore(await saving(block('db:backup')))
  await sh(await moveBlock())
  await expectEveryRow()
  expect(await majorVersion()).toBe(17)

  await restore(old, `ID=${id}\n${block('db:restore-snapshot')}`)
  expect(await majorVersion()).toBe(15)
}, 900_000)

it('the only unit can be renamed', async () => {
  await sh(block('db:rename'))
  await expectEveryRow()
  await untilSucceeds(cluster, 'm1', 'pg_isready -h main.cluster.internal')
})

it('after destroy --data, apply --restore brings the database back', async () => {
  const snapshot = await saving('fleetctl data backup main')
  await sh(block('db:destroy'))
  for (const machine of workers) expect(await sh('ls /var/lib', machine)).not.toMatch(/^store/m)
  await restore(snapshot, block('db:apply-restore'))
})

it('SQLite in a podman volume is backed up without a stop, verified, and restored on another machine', async () => {
  await sh(`sed s,/store$,/notes, restic.env | fleetctl secret set --yes notes/restic.env; fleetctl apply --yes notes/`)
  const query = (statement: string) =>
    sh(`fleetctl exec notes -- sqlite3 -cmd '.timeout 9000' /data/notes.db '${statement}' < /dev/null`)
  const home = await homeOf('notes')
  const invocation = () => sh('systemctl show -P InvocationID notes', home)
  const before = await invocation()
  await query('insert into notes values (2)')
  await sh('fleetctl data backup notes')
  expect(await sh('fleetctl data verify notes')).toContain('notes.service is verified')
  expect(await invocation()).toBe(before)
  await query('insert into notes values (3)')
  await sh(`fleetctl data restore --yes notes ${await otherNode('notes')}`)
  expect(await homeOf('notes')).not.toBe(home)
  expect(await query('pragma integrity_check; select n from notes where n > 1')).toBe('ok\n2\n')
})
