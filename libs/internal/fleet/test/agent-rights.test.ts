/** An honest agent needs no more than `agentRights`. If this fails after a new key was added, its declaration needs `agentMay`. */
import { authorizeAgentRequest, type StoreRequest } from '@cluster/auth/internal'
import type { Precondition } from '@cluster/kv'
import type { ModelKv } from '@cluster/testing'
import { sleepServiceText, startCluster } from '@cluster/testing/support/api-cluster'
import { expect, it } from 'vitest'
import { agentRights, defaultPrefix as fleet } from '../src/index.ts'

/** A connection to the store that notes what the table refuses. */
function withAccessCheck(store: ModelKv, machine: string, refused: string[]): ModelKv {
  const kv = store.connect()
  const checkAccess = (request: StoreRequest, valueAt: (key: string) => string | undefined = () => undefined): void => {
    const { kind, rule } = authorizeAgentRequest(agentRights, request, {
      machine,
      fleet,
      overlay: '/net',
      valueAt,
      leases: { isOwn: () => false, hasOwnAddress: () => false, isSubnet: () => false },
    })
    if (kind === 'deny') refused.push(`${JSON.stringify(request)}: ${rule}`)
  }
  const checkedAs = (kind: 'read' | 'directory', key: string): string => {
    checkAccess({ kind, key })
    return key
  }
  const lookAt = async (key: string, onlyIf: Precondition | undefined) => {
    const { entries } = await store.range(fleet)
    const valueAt = (wanted: string) => entries.find((entry) => entry.key === wanted)?.value
    return { valueAt, replaces: onlyIf?.kind === 'value' ? onlyIf.value : valueAt(key) }
  }
  return {
    ...kv,
    setUnavailable: (isAway) => kv.setUnavailable(isAway),
    get: (key, signal) => kv.get(checkedAs('read', key), signal),
    range: (key, signal) => kv.range(checkedAs('read', key), signal),
    watch: (key, after, signal) => kv.watch(checkedAs('read', key), after, signal),
    deletePrefix: (key, signal) => kv.deletePrefix(checkedAs('directory', key), signal),
    async put(key, value, options) {
      const { valueAt, replaces } = await lookAt(key, options?.onlyIf)
      const rest = { ttlSeconds: options?.ttlSeconds, isConditional: options?.onlyIf !== undefined, isPermanent: false }
      checkAccess({ kind: 'put', key, value, replaces, comparedBytes: 0, ...rest }, valueAt)
      return await kv.put(key, value, options)
    },
    async delete(key, options) {
      const { valueAt, replaces } = await lookAt(key, options?.onlyIf)
      checkAccess({ kind: 'delete', key, replaces, comparedBytes: 0 }, valueAt)
      return await kv.delete(key, options)
    },
  }
}

it('an agent runs, ends, loses and leaves units without one refusal', async () => {
  await using cluster = await startCluster({ size: 2, hasLogs: true })
  const { clock } = cluster
  const [member, agent] = [cluster.machine(0), cluster.machine(1)]
  const refused: string[] = []
  await agent.stop()
  agent.use({ connect: () => withAccessCheck(cluster.store, agent.id, refused) })
  await agent.start({ isAgent: true, drainOnStop: true })
  await cluster.ask('PUT', `/fleet/v1/cordons/${member.id}`, {})
  await cluster.put('all.service', sleepServiceText('Global=true'))
  await cluster.put('one.service', sleepServiceText('AtMostOne=true'))
  for (const unit of ['job.service', 'old.service', 'web.service']) await cluster.put(unit, sleepServiceText())
  await clock.advance(15_000)
  expect(agent.systemd.upNames()).toHaveLength(5)

  agent.systemd.finish('job.service')
  await cluster.ask('DELETE', '/fleet/v1/units/old.service')
  await cluster.ask('DELETE', `/fleet/v1/cordons/${member.id}`)
  expect((await cluster.ask('GET', '/fleet/v1/units/web.service/log')).text).toContain('line 0')
  await clock.advance(130_000)
  expect(await cluster.value('job/job.service/ended')).toContain(agent.id)
  expect(await cluster.value('job/web.service/job-state')).toBe(agent.id)

  agent.kv.setUnavailable(true)
  await clock.advance(60_000)
  agent.systemd.slowStop('web.service')
  agent.kv.setUnavailable(false)
  await clock.advance(15_000)
  agent.systemd.finishStop('web.service')
  await clock.advance(5000)
  expect(cluster.runsOn('web.service')).toEqual([0])

  const status = async (method: string, path: string, body?: object): Promise<number> =>
    (await cluster.ask(method, `/fleet/v1/${path}`, body, agent)).status
  expect(await status('GET', 'units')).toBe(200)
  expect(await status('GET', `units/all.service/log?machineID=${agent.id}`)).toBe(200)
  expect(await status('GET', 'units/web.service/log')).toBe(403)
  expect(await status('DELETE', 'units/web.service')).toBe(403)
  expect(await status('PUT', `cordons/${member.id}`, {})).toBe(403)
  expect(await status('PUT', `cordons/${agent.id}`, { drain: true })).toBe(204)

  await member.stop()
  await clock.advance(30_000)
  await agent.stop()
  expect(refused).toEqual([])
})
