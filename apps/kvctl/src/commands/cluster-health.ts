/**
 * `cluster-health`: checks every known member. The cluster counts as healthy if at least one member is, and all
 * endpoints belong to it.
 *
 * @see docs/rules/etcd-v2.md §7.5
 */

import { booleanFlag, runUntilStdoutCloses } from '@cluster/cli'
import type { V2Api, V2Member } from '@cluster/kv-client/internal'
import { exitCode, type KvctlContext } from '../command.ts'
import { defineKvctlCommand } from '../define-command.ts'
import { describeUnreachable } from '../failure.ts'
import { createEtcdV2Client, totalTimeoutSignal } from '../open-api.ts'

const pauseMs = 10_000

/** Exits with 0 if the cluster is healthy, otherwise 5. With `--forever`, an interrupt or a closed pipe gives 0. */
export const clusterHealth = defineKvctlCommand({
  flags: { forever: booleanFlag({ short: 'f', help: 'Check again every 10 seconds' }) },
  argsMax: 0,
  run: (context, { flags }) =>
    flags.forever
      ? runUntilStdoutCloses(context.io, context.signal, (signal) => look({ ...context, signal }, { isForever: true }))
      : look(context, { isForever: false }),
})

async function look(context: KvctlContext, { isForever }: { readonly isForever: boolean }): Promise<number> {
  await using api = await createEtcdV2Client(context)
  const listMembers = () => api.members.list({ signal: totalTimeoutSignal(context) })
  let members = await listMembers().catch((error: unknown) => {
    context.io.stdout.write('cluster may be unhealthy: failed to list members\n')
    throw error
  })
  for (;;) {
    const verdicts: Verdict[] = []
    for (const member of members) if (!context.signal.aborted) verdicts.push(await checkMember(context, api, member))
    const hasStranger = await reportStrangers(context, api, members)
    const isHealthy = verdicts.includes('healthy') && !verdicts.includes('forked') && !hasStranger
    if (context.signal.aborted) return isForever ? exitCode.done : exitCode.interrupted
    context.io.stdout.write(`cluster is ${isHealthy ? 'healthy' : 'unhealthy'}\n`)
    if (!isForever) return isHealthy ? exitCode.done : exitCode.unhealthy
    context.io.stdout.write('\nnext check after 10 second...\n\n')
    await context.clock.sleep(pauseMs, context.signal)
    if (context.signal.aborted) return exitCode.done
    members = await listMembers().catch(() => members)
  }
}

/** `forked`: the member knows of a second cluster with the same ID, so a healthy member may belong to that one. */
type Verdict = 'healthy' | 'unhealthy' | 'forked'

/** Prints each endpoint whose member is not listed. Returns whether there is one. */
async function reportStrangers(
  { io, signal }: KvctlContext,
  api: V2Api,
  members: readonly V2Member[],
): Promise<boolean> {
  const endpoints = api.endpoints().length > 1 ? api.endpoints() : []
  const findings = endpoints.map(async (url) => {
    const { memberId } = await readStatus(api, url, signal)
    const isListed = memberId === undefined || members.some(({ id }) => id === memberId)
    return isListed ? [] : [`member ${memberId} at ${url} belongs to another cluster\n`]
  })
  const lines = (await Promise.all(findings)).flat()
  io.stdout.write(lines.join(''))
  return lines.length > 0
}

async function checkMember(context: KvctlContext, api: V2Api, { id, clientUrls }: V2Member): Promise<Verdict> {
  const { program, io, signal } = context
  if (clientUrls.length === 0) {
    io.stdout.write(`member ${id} is unreachable: no available published client urls\n`)
    return 'unhealthy'
  }
  for (const url of clientUrls) {
    const checked = await check(api, url, signal)
    if (checked.kind === 'failed') {
      io.stdout.write(`failed to check the health of member ${id} on ${url}: ${checked.reason}\n`)
      // A member with a hung disk times out on the health check, but can still report its problems.
      if (program !== 'etcdctl') printProblems(context, url, (await readStatus(api, url, signal)).problems)
      continue
    }
    const { memberId = id, problems, isForked } = await readStatus(api, url, signal)
    // After a restore, a member of a new cluster can answer at the old URL.
    const { kind, reason = '' } =
      memberId === id ? checked : { kind: 'unhealthy', reason: `member ${memberId} answers there, not this one` }
    // Under the name `etcdctl` the reason is left out, because existing scripts match the whole line.
    const because = reason === '' || program === 'etcdctl' ? '' : `: ${reason}`
    io.stdout.write(`member ${id} is ${kind}: got ${kind} result from ${url}${because}\n`)
    if (program !== 'etcdctl') printProblems(context, url, problems)
    return isForked ? 'forked' : kind === 'healthy' ? kind : 'unhealthy'
  }
  io.stdout.write(`member ${id} is unreachable: [${clientUrls.join(' ')}] are all unreachable\n`)
  return 'unhealthy'
}

const readStatus = (api: V2Api, url: string, signal: AbortSignal): ReturnType<V2Api['status']> =>
  api.status(url, { signal }).catch(() => ({ memberId: undefined, problems: [], isForked: false }))

/** Prints the problems that a member reports. Skipped under the name `etcdctl`, because scripts parse its output. */
function printProblems({ io }: KvctlContext, url: string, problems: readonly string[]): void {
  for (const problem of problems) io.stdout.write(`  ${url} says: ${problem}\n`)
}

type Checked =
  | { readonly kind: 'healthy' | 'unhealthy'; readonly reason?: string }
  | { readonly kind: 'failed'; readonly reason: string }

async function check(api: V2Api, url: string, signal: AbortSignal): Promise<Checked> {
  try {
    const health = await api.health(url, { signal })
    if (health.kind === 'unclear') return { kind: 'failed', reason: 'the answer does not say whether it is healthy' }
    return health
  } catch (error) {
    return { kind: 'failed', reason: `Get "${url}/health": ${describeUnreachable(url, error)}` }
  }
}
