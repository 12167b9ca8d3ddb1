import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createDataJobs, machinePorts, runBackup } from '@cluster/backup'
import { systemClock } from '@cluster/prelude'
import { readBackupSet } from '@cluster/rollout'
import { readOptionsOrEmpty } from '@cluster/unit-file/internal'

// An empty directory stands for a machine whose disk is not mounted.
const root = realpathSync(mkdtempSync(join(tmpdir(), 'example-')))
const job = 'fleet-backup-db.service'
const options = readOptionsOrEmpty('[Service]\nStateDirectory=db\n[X-Fleet]\nBackup=daily\nBackupMode=live\n')
const set = readBackupSet('shop', job, [{ name: 'db.service', options, isLaunched: true }])

// fleetd says what to save, and the backup's service does it.
await createDataJobs([], root).writeOrders(job, set && { set, mayCreateRepository: false, starting: [] })
const { failure } = await runBackup({
  ...machinePorts,
  host: { ...machinePorts.host, root, mounts: () => [] },
  repository: { ...machinePorts.repository, address: () => '/mnt/backups', list: async () => [] },
  ...{ job, hostName: 'node1', environmentFile: 'restic.env' },
  ...{ clock: systemClock, signal: new AbortController().signal, say: console.log },
})
console.log(`${failure?.kind}: ${failure?.text}`)
rmSync(root, { recursive: true })
