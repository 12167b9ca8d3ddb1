/** A PostgreSQL whose backup could not bring it back: a link out of its data, and a local, a damaged and a frozen repository. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { machinesRunning } from '../src/unit-on-machine.ts'
import { attempt, openDataCluster, resticEnvironment, untilSucceeds, writeFiles } from './data-lab.ts'
import type { GuideLab } from './guide.ts'

let cluster: GuideLab
const sh = (script: string, machine = 'm1'): Promise<string> => cluster.sh(machine, `exec 2>&1; cd /home\n${script}`)
const fleetctl = (words: string) => attempt(cluster, `timeout 200 fleetctl ${words}`)
const failure = (pattern: RegExp) => ({ code: 1, output: expect.stringMatching(pattern) })
const ask = (machine: string, statement: string) =>
  untilSucceeds(cluster, machine, `psql -XAt -h 127.0.0.1 -U postgres -c "${statement}"`)

const hasNoScratch = '! ls /var/tmp | grep fleet-data'
/** Puts a script before restic on a machine. `arms` are those of a `case` over its arguments. */
const wrapRestic = (machine: string, arms: string) =>
  sh(
    `printf '%s\\n' '#!/bin/sh' 'case "$*" in ${arms};; esac' 'exec /usr/bin/restic "$@"' > /usr/local/bin/restic
    chmod +x /usr/local/bin/restic`,
    machine,
  )

const notes = '[Service]\nExecStart=/bin/sh -c "date > $STATE_DIRECTORY/1; exec sleep infinity"\nStateDirectory=%p\n'
const fleetKeys = '[X-Fleet]\nMinReadySec=1\nBackup=yearly\n'

beforeAll(async () => {
  cluster = await openDataCluster(['postgresql'])
  await writeFiles(cluster, 'm1', {
    'store.env': resticEnvironment('store'),
    'store/start': `PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
test -e /var/lib/store/db || initdb --no-sync -A trust /var/lib/store/db
exec postgres -D /var/lib/store/db -k ''`,
    'store/db.service': `[Service]
ExecStart=/bin/sh \${FLEET_FILES}/start
User=postgres
StateDirectory=store
KillSignal=SIGINT
${fleetKeys}File=start
HealthCheck=exec pg_isready -h 127.0.0.1
DrainSec=0`,
    'near.env': 'RESTIC_REPOSITORY=/var/backups/near\nRESTIC_PASSWORD=correct#horse',
    'near/near.service': notes + fleetKeys,
    'late.env': resticEnvironment('late'),
    'late/late.service': notes + fleetKeys,
  })
  await sh(`fleetctl cordon node3
    for name in store near late; do fleetctl secret set --yes $name/restic.env < $name.env; done
    for name in store near late; do fleetctl apply --yes $name/ & done; wait; fleetctl uncordon node3`)
}, 900_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())

it('a repository on the machine of the data is reported, and what-if does not count it', async () => {
  expect.soft((await fleetctl('status')).output).toMatch(/near\.service has its backups only on \S*node2/)
  expect.soft((await fleetctl('what-if lose node2')).output).toMatch(/near\.service\s+has\s+no\s+backup\s+left/)
  expect(await fleetctl('data verify near')).toEqual(failure(/the repository is on the machine that has the data/))
  await sh('fleetctl destroy --yes --have-backup-password near/')
})

it('a tablespace outside the data fails the backup and the move, until the unit names it', async () => {
  await sh('install -d -o postgres /var/fast', 'm2')
  await ask('m2', "create tablespace fast location '/var/fast'")
  await ask('m2', 'create table rows tablespace fast as select md5(n::text) from generate_series(1, 1000) n')
  const refused = failure(/pg_tblspc\/\d+ is a link to \/var\/fast.*add ReadWritePaths=\/var\/fast /s)
  expect.soft(await fleetctl('data backup db')).toEqual(refused)
  expect(await fleetctl('move --yes --with-data db node3')).toEqual(refused)
  await sh(`sed -i '/^User=/a ReadWritePaths=/var/fast' store/db.service; fleetctl apply --yes store/
    fleetctl move --yes --with-data db node3`)
  expect(await ask('m3', 'select count(*) from rows')).toBe('1000\n')
})

it('the other machine verifies a backup, keeps nothing of it, and finds a corrupt file', async () => {
  await untilSucceeds(cluster, 'm1', 'fleetctl data list late | grep -E "ago.*ago$"')
  expect(await sh('fleetctl data verify db')).toMatch(/node2 has checked the repository, and restored snapshot/)
  await untilSucceeds(cluster, 'm2', hasNoScratch)
  // The size stays, so only the restore can notice it.
  await sh(`cp -a restic/store restic/good; pack=$(ls -S restic/store/data/*/* | head -n 1)
    dd if=/dev/zero of=$pack bs=1k seek=1 count=1000 conv=notrunc`)
  expect(await fleetctl('data verify db')).toEqual(failure(/cannot be restored.*A damaged repository/s))
  expect((await fleetctl('status')).output).toMatch(/db\.service has a backup that \S*node2 could not verify/)
  expect(await sh('fleetctl data list db')).toContain('unverified')
  await sh('rm -r restic/store; mv restic/good restic/store; fleetctl data verify db')
})

it('only root can read a trial restore, and it is deleted also if its program is killed', async () => {
  await wrapRestic('m2', '*" restore "*) /usr/bin/restic "$@"; exec sleep 998')
  const verifying = fleetctl('data verify db')
  await untilSucceeds(cluster, 'm2', 'pgrep -fx "sleep 998"')
  const path = (await sh('find /var/tmp -name pg_control', 'm2')).trim()
  expect(await sh(`test -s ${path}; ! runuser -u postgres cat ${path}`, 'm2')).toContain('Permission denied')
  await sh('rm /usr/local/bin/restic; systemctl kill --signal=KILL "fleet-data-db-*"', 'm2')
  expect(await verifying).toEqual(failure(/has failed on \S*node2/))
  await untilSucceeds(cluster, 'm2', hasNoScratch)
})

it('a frozen server fails a backup, and a frozen prune does not hide the saved snapshot', async () => {
  const home = (await machinesRunning(cluster.lab, 'db.service')).join()
  const latest = () => sh(`fleetctl data list --json db | grep -A1 -m1 '"latest"'`)
  const before = await latest()
  // On this machine, the prune of the database meets a server that accepts the connection and says nothing.
  await wrapRestic(home, 'forget*) set -- "$@" -o sftp.command="sleep 999"')
  const pruning = fleetctl('data backup db')
  await untilSucceeds(cluster, home, 'pgrep -fx "sleep 999"')
  await sh('systemctl kill --signal=STOP repository')
  const frozen = fleetctl('data backup late')
  expect.soft(await sh('sleep 20').then(latest)).not.toBe(before)
  expect.soft(await frozen).toEqual(failure(/the repository does not answer: restic snapshots has made no progress/))
  expect(await pruning).toEqual({ code: 0, output: expect.stringContaining('db.service is backed up') })
  expect((await fleetctl('status')).output).toContain('late.service could not be backed up')
  await sh('systemctl kill --signal=CONT repository; fleetctl data backup late')
})
