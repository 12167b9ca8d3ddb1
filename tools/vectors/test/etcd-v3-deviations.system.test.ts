/** The deviations of `etcd-v3` claim to follow etcd 3.5. This plays them against the real one. */
import { fileURLToPath } from 'node:url'
import { etcdVersion } from '@cluster/testing/support/etcd'
import { describe, expect, it } from 'vitest'
import { openFolder } from '../src/folder.ts'
import { resultLines } from '../src/report.ts'
import { runCases } from '../src/run-set.ts'
import { etcdV3 } from '../src/sets/etcd-v3.ts'
import { etcdV3Deviations } from '../src/sets/etcd-v3-deviations.ts'

// etcd compares its quota with the size at the last backend commit. By default it commits every 100 ms, and a fast host
// can finish all puts of flag-quota.json before that.
const etcd = [process.env['CLUSTER_ETCD'] ?? 'etcd', '--enable-v2', '--backend-batch-limit=1']
const folder = openFolder(fileURLToPath(new URL('../sets/etcd-v3', import.meta.url)))
const cases = etcdV3
  .cases(folder, { kvd: etcd, kvctl: [], flanneld: [] })
  .filter(({ name }) => etcdV3Deviations.some((deviation) => deviation.case === name))

describe.skipIf(!etcdVersion().startsWith('3.5.'))('etcd 3.5 (run with node tools/bootstrap/etcd35.mjs)', () => {
  it.concurrent.each(cases)('gives the listed answers in $name', { timeout: 300_000 }, async (vectorCase) => {
    expect((await runCases([vectorCase], etcdV3Deviations)).flatMap(resultLines)).toEqual([])
  })
})
