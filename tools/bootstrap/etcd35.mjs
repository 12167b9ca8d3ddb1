/**
 * `node tools/bootstrap/etcd35.mjs COMMAND…`: runs a command with etcd 3.5 first in PATH, so that the tests and the lab use
 * it in place of the host's etcd. It comes from Debian 13 through the host's Debian mirror, and is unpacked, not installed.
 */
import { spawnSync } from 'node:child_process'
import { delimiter } from 'node:path'
import { suite, unpackFromDebian13 } from './debian13.mjs'
import { programCache, Refusal, runMain } from './prepare.mjs'

const unpacked = `${programCache}/etcd-${suite}`

await runMain(async () => {
  const [program, ...args] = process.argv.slice(2)
  if (program === undefined) throw new Refusal('usage: node tools/bootstrap/etcd35.mjs COMMAND…', 2)
  await unpackFromDebian13(unpacked, { title: 'etcd 3.5', packages: ['etcd-server', 'etcd-client'] })
  const bin = `${unpacked}/usr/bin`
  const env = { ...process.env, PATH: `${bin}${delimiter}${process.env.PATH}`, CLUSTER_ETCD: `${bin}/etcd` }
  const { status, error } = spawnSync(program, args, { env, stdio: 'inherit' })
  if (error !== undefined) throw new Refusal(`${program} could not be started (${error.message})`)
  return status ?? 1
})
