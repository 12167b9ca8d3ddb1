/** etcd itself takes what is issued here: as server, between members, and from clients. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { type RequestOptions, request } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  type Authority,
  createAuthority,
  createIntermediate,
  createKey,
  issueCertificate,
  type KeyType,
  type ProfileName,
  renderKey,
} from '@cluster/pki'
import { renderChain } from '@cluster/pki/internal'
import { etcdSkipReason } from '@cluster/testing/support/etcd'
import { startEtcd3 } from '@cluster/testing/support/etcd3'
import { expect, it } from 'vitest'

const reason = etcdSkipReason()
if (reason !== undefined) console.warn(`left out: a real etcd with our certificates, ${reason}`)

async function pairFor(authority: Authority, profile: ProfileName, keyType?: KeyType) {
  const key = await createKey(keyType)
  const certificate = await issueCertificate(authority, {
    profile,
    subject: profile,
    key,
    names: profile === 'peer' ? ['127.0.0.1'] : [],
  })
  return { cert: renderChain(certificate, authority), key: renderKey(key) }
}

const statusOf = (url: string, options: RequestOptions): Promise<number | undefined> =>
  new Promise((resolve, reject) => {
    const asked = request(url, { ...options, agent: false }, (answer) => resolve(answer.resume().statusCode))
    asked.on('error', reject).end()
  })

it.skipIf(reason !== undefined)(
  'three members of an etcd know each other and their clients by our certificates',
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 'pki-etcd-'))
    try {
      const root = await createAuthority({ subject: 'example root' })
      const authority = await createIntermediate(root, { subject: 'example issuing' })
      const ca = root.certificate.pem
      const member = await pairFor(authority, 'peer', 'rsa-2048')
      const client = { ca, ...(await pairFor(authority, 'client')) }
      const file = async (name: string, text: string): Promise<string> => {
        await writeFile(join(folder, name), text)
        return join(folder, name)
      }
      const files = [
        await file('ca.crt', ca),
        await file('member.crt', member.cert),
        await file('member.key', member.key),
      ]
      const flags = ['', 'peer-'].flatMap((side) => {
        const [trusted = '', certificate = '', key = ''] = files
        const given = [`--${side}trusted-ca-file`, trusted, `--${side}cert-file`, certificate, `--${side}key-file`, key]
        return [...given, `--${side}client-cert-auth`]
      })
      // It is there when each member has answered a read, for which it asks the others.
      await using cluster = await startEtcd3({ count: 3, flags, tls: client, isTlsBetweenMembers: true })
      const stranger = await createAuthority({ subject: 'example root' })
      for (const url of cluster.urls) {
        expect(await statusOf(`${url}/version`, client)).toBe(200)
        await expect(statusOf(`${url}/version`, { ca, ...(await pairFor(stranger, 'client')) })).rejects.toThrowError()
        await expect(statusOf(`${url}/version`, { ca })).rejects.toThrowError()
      }
    } finally {
      await rm(folder, { recursive: true })
    }
  },
)
