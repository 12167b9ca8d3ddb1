import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createCsr, createKey, joinPem } from '@cluster/pki'
import { systemClock } from '@cluster/prelude/system'
import { createModelKv } from '@cluster/testing'
import { listCertificateExpiries, readJoinToken } from '@cluster/trust'
import { createClusterAuthority, createFileCredentialStorage, resolveTrustDirectoryPaths } from '@cluster/trust/files'
import { expect, it, onTestFinished } from 'vitest'

it('leaves out machines that were revoked, also by a CA that has since been removed', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'machine-certificates-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [files, prefix, lifetimeMs] = [resolveTrustDirectoryPaths(folder), '/fleet/trust', 86_400_000]
  const kv = createModelKv()
  const [authority, former] = [
    await createClusterAuthority(files.authority),
    await createClusterAuthority(join(folder, 'former')),
  ]
  for (const [machine, by] of Object.entries({ own: authority, away: authority, revoked: authority, old: former })) {
    const { secret } = readJoinToken(by.createToken('https://10.0.0.1:2381', lifetimeMs))
    const request = (await createCsr({ subject: machine, key: await createKey() })).pem
    const { pem } = await by.admit({ secret, request, machine, names: ['10.0.0.1'], lifetimeMs })
    if (machine === 'own') writeFileSync(files.certFile, pem)
    else await kv.put(`${prefix}/machines/${machine}`, pem)
  }
  await authority.revoke('revoked')
  writeFileSync(files.caFile, authority.certificate.pem)
  writeFileSync(files.crlFile, joinPem(await authority.revocationLists()))

  const options = {
    kv,
    prefix,
    machine: 'own',
    storage: createFileCredentialStorage(files),
    lifetimeMs,
    clock: systemClock,
  }
  expect(
    (await listCertificateExpiries(options, new AbortController().signal)).map(({ machineId }) => machineId),
  ).toEqual(['away', 'own'])
})
