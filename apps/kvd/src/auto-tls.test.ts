import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readCertificate } from '@cluster/pki'
import { expect, it, onTestFinished } from 'vitest'
import { ensureAutoTlsCertificate } from './auto-tls.ts'

it('a generated certificate has a private key file, and is kept until its last month', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'kvd-auto-tls-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const startAt = async (nowMs: number) => {
    const { certFile, keyFile } = await ensureAutoTlsCertificate(join(folder, 'data'), 'client', [], nowMs)
    expect(statSync(keyFile).mode & 0o777).toBe(0o600)
    return readCertificate(readFileSync(certFile))
  }
  const { serial, notAfter } = await startAt(0)
  expect((await startAt(+notAfter - 31 * 86_400_000)).serial).toBe(serial)
  expect((await startAt(+notAfter - 29 * 86_400_000)).serial).not.toBe(serial)
})
