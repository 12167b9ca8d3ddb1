import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createKeyspace } from '@cluster/fleet'
import { createClusterAuthority, createKey, createRequest, joinPem, machineFilesIn, readJoinToken } from '@cluster/pki'
import { systemClock } from '@cluster/prelude/system'
import { createModelKv } from '@cluster/testing'
import { expect, it, onTestFinished } from 'vitest'
import { machineCertificates } from './machine-certificates.ts'

it('leaves out machines that were shut out, also by an authority that is gone', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'machine-certificates-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [files, keyspace, lifetimeMs] = [machineFilesIn(folder), createKeyspace('/fleet/'), 86_400_000]
  const kv = createModelKv()
  const [authority, former] = [
    await createClusterAuthority(files.authority),
    await createClusterAuthority(join(folder, 'former')),
  ]
  for (const [machine, by] of Object.entries({ own: authority, away: authority, revoked: authority, old: former })) {
    const { secret } = readJoinToken(by.createToken('https://10.0.0.1:2381', lifetimeMs))
    const request = (await createRequest({ subject: machine, key: await createKey() })).pem
    const { pem } = await by.admit({ secret, request, machine, names: ['10.0.0.1'], lifetimeMs })
    if (machine === 'own') writeFileSync(files.certFile, pem)
    else await kv.put(`${keyspace.trust}/machines/${machine}`, pem)
  }
  await authority.revoke('revoked')
  writeFileSync(files.caFile, authority.certificate.pem)
  writeFileSync(files.crlFile, joinPem(await authority.revocationLists()))

  const list = machineCertificates({ kv, keyspace, machine: 'own', files, lifetimeMs, clock: systemClock })
  expect((await list(new AbortController().signal)).map(({ machineId }) => machineId)).toEqual(['away', 'own'])
})
