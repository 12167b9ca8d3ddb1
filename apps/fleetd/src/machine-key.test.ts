import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@cluster/prelude'
import { expect, it, onTestFinished } from 'vitest'
import { openMachineKey } from './machine-key.ts'

it('generates a private key once, and neither uses nor replaces a damaged one', async () => {
  const stateDir = mkdtempSync(join(tmpdir(), 'machine-key-'))
  onTestFinished(() => rmSync(stateDir, { recursive: true }))
  const [path, warnings] = [join(stateDir, 'machine.agekey'), [] as unknown[]]
  const log = { ...silentLogger, warn: (...line: unknown[]) => void warnings.push(line) }
  const open = () => openMachineKey({ stateDir, unitManager: 'systemd', processDir: '' }, log)

  const [first, second] = [await open(), await open()]
  if (first === undefined) throw new Error(JSON.stringify(warnings))
  const { cipher, machineKey } = first
  expect([second?.machineKey, statSync(path).mode & 0o777]).toEqual([machineKey, 0o600])
  const sealed = await cipher.encrypt(Uint8Array.of(0, 255), [machineKey.recipient])
  expect(await cipher.decrypt(sealed, [machineKey.identity])).toEqual(Uint8Array.of(0, 255))
  expect(await cipher.decrypt(sealed, [(await cipher.generateKey()).identity])).toBeUndefined()
  expect(await cipher.recipientOf(machineKey.identity.slice(0, -1))).toBeUndefined()

  const damaged = readFileSync(path, 'utf8').slice(0, -5)
  writeFileSync(path, damaged)
  expect([await open(), readFileSync(path, 'utf8')]).toEqual([undefined, damaged])
  expect(JSON.stringify(warnings)).toMatch(/^(?!.*AGE-SECRET).*damaged/)
})
