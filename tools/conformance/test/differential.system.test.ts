/** A short run of `npm run conformance -- differential`. */
import { expect, it } from 'vitest'
import { compareWithEtcd } from '../src/differential/command.ts'
import { soloTimeoutFlags } from '../src/server-process.ts'
import { kvd } from './v3-store.ts'

const options = { command: [...kvd, ...soloTimeoutFlags], say: (): void => undefined }

it('kvd answers random requests as etcd 3.4 does', { timeout: 900_000 }, async () => {
  const { requests, differences } = await compareWithEtcd({ ...options, seed: 11, requests: 2000 })
  expect(differences).toEqual([])
  expect(requests).toBeGreaterThanOrEqual(2000)
})
