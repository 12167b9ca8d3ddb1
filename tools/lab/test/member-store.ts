/** The store of a test's member: inside it, or with `CLUSTER_LAB_STORE=etcd-v3` in three real members of etcd. */
import { join } from 'node:path'
import { startEtcd3 } from '@cluster/testing/support/etcd3'
import { asksForEtcd, etcdSetupFlags, writeEtcdCertificates } from '../src/etcd-for-members.ts'

export const isOnEtcd = asksForEtcd(process.env)

/** `flags` are for `cluster init`. */
export async function startMemberStore(folder: string) {
  if (!isOnEtcd) return { flags: [], close: async () => undefined }
  const { client, etcdFlags } = await writeEtcdCertificates(join(folder, 'etcd'), '127.0.0.1')
  const etcd = await startEtcd3({ count: 3, flags: etcdFlags, tls: client })
  return { flags: etcdSetupFlags(etcd.urls, join(folder, 'etcd')), close: () => etcd[Symbol.asyncDispose]() }
}
