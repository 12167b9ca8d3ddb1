import { FleetApiError } from '@cluster/fleet-api'
import { runOperation, waitForReencryption } from '@cluster/fleet-ops/internal'
import { createTestCluster } from '@cluster/testing/internal'
import { expect, it } from 'vitest'

const outage = new FleetApiError('fleet-api/unreachable', 'fleetd does not answer')

/** Each answer is the number of secrets with an earlier key, or an error. The last one is repeated. */
async function waitThrough(answers: readonly (number | Error)[], timeoutMs?: number) {
  await using cluster = await createTestCluster({ machines: 1 })
  const { client, clock } = cluster
  const list = await cluster.wait(client.listSecrets())
  let round = 0
  const listSecrets = async () => {
    const answer = answers[Math.min(round++, answers.length - 1)] ?? 0
    if (answer instanceof Error) throw answer
    return { ...list, secrets: Array(answer).fill({ key: 'earlier' }) }
  }
  const startMs = clock.monotonicMs()
  const waiting = waitForReencryption({ fleet: { ...client, listSecrets }, clock }, { timeoutMs })
  const left = await cluster.wait(runOperation(waiting))
  return { left, seconds: Math.floor((clock.monotonicMs() - startMs) / 1000) }
}

it('the wait for a new key goes on while fleetd restarts', async () => {
  expect(await waitThrough([2, outage, outage, 1, 0])).toEqual({ left: 0, seconds: 1 })
})

it('the wait for a new key retries its first request', async () => {
  expect(await waitThrough([outage, 0])).toEqual({ left: 0, seconds: 0 })
})

it('the wait for a new key ends a minute after the last progress', async () => {
  expect(await waitThrough([...Array(40).fill(2), 1])).toEqual({ left: 1, seconds: 70 })
})

it('the wait for a new key returns the last known number at its timeout', async () => {
  expect(await waitThrough([2, outage], 5000)).toEqual({ left: 2, seconds: 5 })
})

it('the wait for a new key fails if fleetd has never answered', async () => {
  await expect(waitThrough([outage], 5000)).rejects.toBe(outage)
})
