/** The lab of a test suite. Each suite has its own, because they run side by side. */
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { repository } from './prepare.mjs'

/** A lab's name has at most seven characters. */
export const labNameOf = ({ name }) =>
  `t${createHash('sha256').update(`${repository} ${name}`).digest('hex').slice(0, 6)}`

/** Removes the machines, mounts and cgroups that an interrupted or crashed suite has left. */
export function removeLab(suite) {
  if (!suite.needs.some((need) => need.startsWith('rootfs-'))) return
  const env = { ...process.env, CLUSTER_LAB_NAME: labNameOf(suite) }
  spawnSync(process.execPath, [`${repository}/tools/lab/dist/lab.js`, 'down'], { env, stdio: 'ignore' })
}
