/** An etcd with mutual TLS, for clusters that "fleetctl cluster init --etcd" makes. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { createAuthority, createKey, issueCertificate, issueClientCertificate, renderKey } from '@cluster/pki'
import { hostCgroups } from './cgroups.ts'
import { startHostProgram } from './host-program.ts'
import { hostAddress, type LabEnvironment, type LabNames } from './names.ts'
import { storeKind } from './store-program.ts'

/** Whether the members of a cluster keep their store in an etcd: `CLUSTER_LAB_STORE=etcd-v3`. */
export const asksForEtcd = (environment: LabEnvironment): boolean => storeKind(environment) === 'etcd-v3'

/** Writes a CA, and certificates for etcd at this address and for its client, into a folder. */
export async function writeEtcdCertificates(folder: string, address: string) {
  const authority = await createAuthority({ subject: 'etcd' })
  const key = await createKey()
  // etcd's JSON gateway calls its own member with this certificate, so it is for clients too.
  const server = await issueCertificate(authority, { profile: 'member', subject: 'etcd', names: [address], key })
  const client = await issueClientCertificate(authority, { subject: 'fleet' })
  const files = {
    'ca.crt': client.ca,
    'server.crt': server.pem,
    'server.key': renderKey(key),
    'client.crt': client.cert,
    'client.key': client.key,
  }
  ensureDirectory(folder)
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  const etcdFlags = [
    '--client-cert-auth',
    `--trusted-ca-file=${folder}/ca.crt`,
    `--cert-file=${folder}/server.crt`,
    `--key-file=${folder}/server.key`,
  ]
  return { authority, client, etcdFlags }
}

/** The flags of `cluster init` and `cluster migrate`, with the certificates of that folder. */
export const etcdSetupFlags = (urls: readonly string[], folder: string): readonly string[] => [
  `--etcd=${urls.join()}`,
  `--etcd-ca-file=${folder}/ca.crt`,
  `--etcd-cert-file=${folder}/client.crt`,
  `--etcd-key-file=${folder}/client.key`,
]

/** Starts three members on the lab's bridge, which end with the lab. Gives their client URLs. They may not serve yet. */
export async function startLabEtcd(names: LabNames, certificateFolder: string): Promise<readonly string[]> {
  const { etcdFlags } = await writeEtcdCertificates(certificateFolder, hostAddress)
  const members = [1, 2, 3].map((number) => ({
    name: `etcd${number}`,
    url: `https://${hostAddress}:${number}2379`,
    peerUrl: `http://${hostAddress}:${number}2380`,
  }))
  for (const { name, url, peerUrl } of members) {
    const command = [
      'env',
      `ETCD_UNSUPPORTED_ARCH=${process.arch}`,
      'etcd',
      `--name=${name}`,
      `--data-dir=${names.storeDiskFolder}/${name}`,
      `--initial-cluster=${members.map((each) => `${each.name}=${each.peerUrl}`).join()}`,
      ...['listen-client-urls', 'advertise-client-urls'].map((flag) => `--${flag}=${url}`),
      ...['listen-peer-urls', 'initial-advertise-peer-urls'].map((flag) => `--${flag}=${peerUrl}`),
      // The machines share the processors with etcd, whose leader must not change because of them.
      '--heartbeat-interval=300',
      '--election-timeout=3000',
      ...etcdFlags,
    ]
    const folder = names.runtimeFolder
    startHostProgram(hostCgroups(), names, { part: name, command, folder, logFile: `${folder}/${name}.log` })
  }
  return members.map(({ url }) => url)
}
