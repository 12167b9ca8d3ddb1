/** A restore after each change of trust since the backup, and the way back of the agents that have survived. */
import { cpSync, rmSync } from 'node:fs'
import { createModelKv } from '@cluster/testing'
import { decodeBackup, foundCluster, isTokenForOtherCluster, type TrustMember } from '@cluster/trust'
import { expect, it } from 'vitest'
import {
  backupText,
  createTestCluster,
  dayMs,
  sourceOf,
  type TestCluster,
  type TestMachine,
  tokenOf,
  until,
} from './test-cluster.ts'

/** Makes a backup now. The returned function restores it on a new machine. */
async function backUp(old: TestCluster, member: TrustMember) {
  const { entries } = await old.kv.range('/')
  const backup = await decodeBackup(sourceOf(await backupText(member)), (await member.authority.keyring()).backupKey, 1)
  return async () => {
    const kv = createModelKv()
    for (const { key, value } of entries) await kv.put(key, value)
    const cluster = createTestCluster(kv)
    cluster.time.nowMs = old.time.nowMs
    const first = cluster.machine('m1')
    await foundCluster(first.files, { machine: 'm1', address: '10.9.0.1', nowMs: cluster.time.nowMs }, backup)
    const restored = await first.start()
    /** A machine of the old cluster, with the files that it has now. */
    const survivor = ({ id, directory }: TestMachine): TestMachine => {
      const copy = cluster.machine(id)
      cpSync(directory, copy.directory, { recursive: true })
      return copy
    }
    /** Pastes a new token. Afterwards the machine and the member must accept each other. */
    async function paste(machine: TestMachine, replaces: string[] = []): Promise<void> {
      const token = await tokenOf(restored, { replaces })
      expect(await isTokenForOtherCluster(machine.files, token, cluster.time.nowMs)).toBe(false)
      await machine.join(restored, token.secret)
      expect([...(await machine.refusalsOf(first)), ...(await first.refusalsOf(machine))]).toEqual([])
    }
    return { cluster, first, restored, survivor, paste }
  }
}

const untilOnlyTrusts = (machine: TestMachine, fingerprint: string) =>
  until(async () => (await machine.held()).authorities.every((one) => one.fingerprint === fingerprint))

it('agents come back by a token to a backup from before or during a rotation, also one that joined after it', async () => {
  const old = createTestCluster()
  const { member, authority } = await old.found()
  const agent = await old.add('a', 'agent', member)
  const restoreEarlier = await backUp(old, member)
  // The rotation waits for a machine that is off.
  await agent.stop()
  const next = await authority.beginRotation()
  const restoreHalfDone = await backUp(old, member)
  await agent.start({ isMember: false })
  await untilOnlyTrusts(agent, next)
  await agent.stop()
  const late = old.machine('late')
  await late.join(member, (await tokenOf(member)).secret, '10.0.0.3')
  await old.machine('m1').stop()

  const earlier = await restoreEarlier()
  expect(earlier.cluster.restores).toEqual(['m1'])
  for (const machine of [agent, late].map(earlier.survivor)) {
    // The thief of the retired CA's key can build this cluster too.
    expect(await machine.refusalsOf(earlier.first)).not.toEqual([])
    await earlier.paste(machine)
  }
  await earlier.first.stop()

  const halfDone = await restoreHalfDone()
  const returned = halfDone.survivor(agent)
  await halfDone.paste(returned)
  await returned.start({ isMember: false })
  await untilOnlyTrusts(returned, next)
  // The lost member had the key of both CAs.
  expect((await halfDone.cluster.status(halfDone.first)).isCaExposed).toBe(true)
})

it('a restore undoes revocations and tokens, and takes back agents with a later certificate or key', async () => {
  const old = createTestCluster()
  const { member, authority } = await old.found()
  const [renewed, revoked, reinstalled] = [old.machine('a'), old.machine('b'), old.machine('c')]
  const { secret } = await tokenOf(member)
  for (const machine of [renewed, revoked, reinstalled]) await machine.join(member, secret)
  const restore = await backUp(old, member)
  old.time.nowMs += 25 * dayMs
  await renewed.join(member, undefined)
  await authority.revoke('b', 'nothing')
  const replace = async (cluster: TestCluster, through: TrustMember): Promise<void> => {
    await through.authority.revoke('c', 'identity')
    await until(async () => (await cluster.status(cluster.machine('m1'))).revoking.length === 0)
  }
  await replace(old, member)
  rmSync(reinstalled.directory, { recursive: true })
  await reinstalled.join(member, (await tokenOf(member, { replaces: ['c'] })).secret)
  const laterToken = await tokenOf(member)
  await old.machine('m1').stop()

  const { cluster, first, restored, survivor, paste } = await restore()
  expect(await first.refusalsOf(revoked)).toEqual([])
  await expect(cluster.machine('new').join(restored, laterToken.secret)).rejects.toThrow('is not of this cluster')
  await paste(survivor(renewed))
  const successor = survivor(reinstalled)
  await expect(paste(successor)).rejects.toMatchObject({ hint: expect.stringContaining('fleetctl machine replace c') })
  await replace(cluster, restored)
  await paste(successor, ['c'])
})
