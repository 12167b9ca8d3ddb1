/** On packaged machines: PostgreSQL and a podman volume lose their data, and copies that no unit uses are deleted. */
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { attempt, openDataCluster, resticEnvironment, untilSucceeds, writeFiles } from './data-lab.ts'
import type { GuideLab } from './guide.ts'

let cluster: GuideLab
const sh = (script: string, machine = 'm1'): Promise<string> => cluster.sh(machine, `cd /home\n${script}`)

/** Only /home and /var/lib/fleet outlive a power cut of these machines. */
const files = {
  'store/start': `bin=/usr/lib/postgresql/15/bin
[ -e /home/data/pg/data/PG_VERSION ] || $bin/initdb --no-sync -D /home/data/pg/data -A trust
exec $bin/postgres -D /home/data/pg/data -h 127.0.0.1 -k ''`,
  'store/db.service': `[Service]
User=postgres
ExecStartPre=+/usr/bin/install -d -o postgres /home/data/pg
ExecStart=/bin/sh -e \${FLEET_FILES}/start
ReadWritePaths=-/home/data/pg
KillSignal=SIGINT
Restart=always
[X-Fleet]
File=start
MinReadySec=1
HealthCheck=exec /usr/lib/postgresql/15/bin/pg_isready -h 127.0.0.1
Backup=*-02-29 03:30`,
  'notes/count.service': `[Service]
ExecStart=/bin/sh -c 'echo >> $STATE_DIRECTORY/starts; exec sleep infinity'
DynamicUser=yes
StateDirectory=count
Restart=always
[X-Fleet]
MinReadySec=1`,
  'notes/files.container': `[Container]
Image=docker.io/library/busybox
Exec=sh -c "trap exit TERM; echo >> /data/starts; sleep 99999 & wait"
Network=host
Volume=notes:/data
[X-Fleet]
MinReadySec=1`,
  'notes/tally.service': `[Service]
Type=oneshot
ExecStart=/bin/sh -c 'echo >> /var/lib/tally/runs'
StateDirectory=tally`,
  'notes/tally.timer': '[Timer]\nOnActiveSec=1\nOnCalendar=*:*:0/5\nAccuracySec=1\n[X-Fleet]\nMinReadySec=1',
}

const ask = (statement: string, machine = 'm2') =>
  untilSucceeds(cluster, machine, `psql -h 127.0.0.1 -U postgres -Atc '${statement}' 2>&1 || [ $? = 1 ]`)
const untilRefused = (unit: string) =>
  untilSucceeds(
    cluster,
    'm1',
    `(fleetctl status || true) | grep -A6 '${unit}.*had files before, and is now missing or empty'`,
  )
const commandIn = (text: string, words: string): string =>
  new RegExp(`fleetctl ${words}[^"\\n;]*`).exec(text)?.[0] ?? `echo 'no "${words}" in the output'; false`
const setSecret = (host?: string) =>
  attempt(cluster, `echo '${resticEnvironment('store', undefined, host)}' | fleetctl secret set --yes store/restic.env`)

beforeAll(async () => {
  cluster = await openDataCluster(['postgresql-15'])
  await writeFiles(cluster, 'm1', files)
  await setSecret()
  await sh('fleetctl cordon node3; fleetctl apply --yes store/')
  await ask('create table rows as select generate_series(1, 4702)')
  await sh('fleetctl data backup db')
}, 900_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())
beforeEach(({ onTestFailed }) =>
  onTestFailed(async () => {
    console.error(
      (await attempt(cluster, 'fleetctl status || true; fleetctl data list; fleetctl events | tail -n 15')).output,
    )
    console.error(await sh('journalctl -n 40 -o cat', 'm2').catch(String))
  }),
)

it('a database whose disk is empty after a power cut does not start, and the restore that status offers brings it back', async () => {
  // The directory goes while nothing runs, and before fleetd can see it go.
  await sh('systemctl stop fleetd.socket fleetd db; rm -r /home/data/pg; sync', 'm2')
  await cluster.lab.kill('m2')
  await cluster.lab.boot('m2')
  await untilSucceeds(
    cluster,
    'm2',
    'test -e /home/data/pg/data/PG_VERSION || journalctl -b -t fleet-guard | grep "has had files"',
  )
  expect(await sh('ls /home/data/pg 2>&1 || true', 'm2')).toContain('No such file')
  await sh(`${commandIn(await untilRefused('db.service'), 'data restore')} --yes`)
  expect(await ask('select count(*) from rows')).toBe('4702\n')
})

it('a database whose files are deleted does not restart, until the command that status offers starts it empty', async () => {
  await sh('find /home/data/pg -type f -delete', 'm2')
  expect(await attempt(cluster, 'fleetctl restart db')).toEqual({
    code: 1,
    output: expect.stringContaining('had files before'),
  })
  await sh(`${commandIn(await untilRefused('db.service'), 'move')} --dry-run`)
  await sh('rm -r /home/data/pg/data', 'm2')
  await sh(`${commandIn(await untilRefused('db.service'), 'move')} --yes`)
  expect(await ask('select count(*) from rows')).toContain('does not exist')
  await sh('fleetctl data restore --yes db')
})

it('neither Restart= without fleetd, a timer, nor a volume that podman would create again starts empty', async () => {
  await sh('fleetctl apply --yes notes/')
  await untilSucceeds(
    cluster,
    'm2',
    'for unit in count files tally; do test -s /run/fleet/guards/*-$unit-*.expected; done',
  )
  await sh('fleetctl restart count; fleetctl stop files')
  await sh(
    `systemctl stop fleetd.socket fleetd; podman volume rm notes; rm -r /var/lib/tally /var/lib/count /var/lib/private/count
    systemctl kill count; until journalctl -t fleet-guard | grep -q /var/lib/count; do sleep 0.2; done; systemctl start fleetd`,
    'm2',
  )
  expect((await attempt(cluster, 'fleetctl start files')).code).toBe(1)
  const remedies = []
  for (const unit of ['count', 'files', 'tally']) remedies.push(commandIn(await untilRefused(unit), `move ${unit}`))
  expect(await sh('podman volume ls -q; find /var/lib -maxdepth 2 -name count -o -name tally', 'm2')).toBe('')
  for (const remedy of remedies) await sh(`${remedy} --yes`)
  await untilSucceeds(cluster, 'm2', 'cat /var/lib/count/starts /var/lib/tally/runs; podman volume exists notes')
})

it('data remove and destroy --data delete copies, and nothing that is in use or behind a link', async () => {
  await sh('fleetctl uncordon node3; fleetctl move --yes --with-data db node3')
  await sh('mkdir -p /home/other; echo kept > /home/other/file; ln -s /home/other /home/data/pg/link', 'm2')
  expect(await sh('fleetctl data remove --dry-run db node2')).toMatch(
    /Deletes \/home\/data\/pg on node2 \([\d.]+M, path:\/home\/data\/pg/,
  )
  await sh('fleetctl data remove --yes store/ node2; fleetctl destroy --yes --data notes/')
  const left =
    "podman volume ls -q; find /home/data /var/lib -maxdepth 2 -path '/home/data/*' -o -name count -o -name tally; cat other/file"
  expect(await sh(left, 'm2')).toBe('kept\n')
  expect(await ask('select count(*) from rows', 'm3')).toBe('4702\n')
})

it('a new application does not start empty beside its snapshots, nor while its repository does not answer', async () => {
  await sh('fleetctl destroy --yes --data --have-backup-password store/; fleetctl cordon node2')
  await setSecret('172.30.0.13')
  expect(await attempt(cluster, 'fleetctl apply --yes store/')).toEqual({
    code: 1,
    output: expect.stringContaining('cannot be reached'),
  })
  const { code, output } = await setSecret()
  expect([code, output]).toEqual([1, expect.stringContaining('--restore')])
  expect(await sh('ls /home/data/pg 2>&1 || true', 'm3')).toContain('No such file')
  // As the copy that a move in an earlier cluster has left behind.
  await sh('mkdir -p /home/data/pg; echo stale > /home/data/pg/PG_VERSION', 'm3')
  expect((await attempt(cluster, 'fleetctl apply --yes store/')).output).toContain('has a copy that may be older')
  await sh('fleetctl apply --yes --restore store/')
  expect(await ask('select count(*) from rows', 'm3')).toBe('4702\n')
})
