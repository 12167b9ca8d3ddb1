/** `m2` backs up a cluster of its own, and encrypts that to the public key of the backups of `m1`. */
import { ageCipher } from '@cluster/trust'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type GuideLab, openPackagedCluster } from './guide.ts'

let cluster: GuideLab
const sh = (machine: string, script: string): Promise<string> => cluster.sh(machine, script)
const restore = 'fleetctl cluster restore --yes --force --key-file cluster.key'

beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 1, spare: 1 })
}, 600_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())

it('a forged backup is refused with the real key, and changes nothing', async () => {
  const recipient = await ageCipher.recipientOf((await sh('m1', 'fleetctl backup key | tee cluster.key')).trim())
  await cluster.type('m2', 'first:init')
  const key = (await sh('m2', 'fleetctl backup key')).trim()
  const plain = await ageCipher.decrypt(await sh('m2', 'fleetctl backup; systemctl stop fleetd.socket fleetd'), [key])
  if (plain === undefined || recipient === undefined) throw new Error('the keys do not fit')
  const input = await ageCipher.encrypt(plain, [recipient])
  await cluster.lab.run('m1', ['sh', '-c', 'cat > /root/forged.backup'], { input })
  const state = () => sh('m1', 'fleetctl backup key; systemctl show -p MainPID fleetd')
  const before = await state()
  await expect(sh('m1', `${restore} forged.backup`)).rejects.toThrow('is not authentic')
  expect(await state()).toBe(before)
})

it('a backup of a replaced key is restored only on request, and the fingerprint of its CA is printed', async () => {
  const [, fingerprint] = /#([0-9a-f]{64})/.exec(await sh('m1', 'fleetctl token create')) ?? []
  await sh('m1', 'fleetctl backup cluster.backup; fleetctl backup key --new --yes > cluster.key')
  await expect(sh('m1', `${restore} cluster.backup`)).rejects.toThrow('add --allow-old-key')
  expect(await sh('m1', `${restore} --allow-old-key cluster.backup`)).toContain(`fingerprint ${fingerprint}`)
})
