/** Plays one recorded file of etcdctl 3 command lines against a running server. Form: tools/vectors/README.md. */
import { readdirSync, readlinkSync } from 'node:fs'
import type { ServerProcess } from '@cluster/conformance/server-process'
import { objectIn, objectsIn, type RecordedCase } from '../recorded-cases.ts'
import type { Difference } from '../vector-set.ts'
import { compare, giveTime, type Running, type Seen, startCommand } from './command-script.ts'
import { expand } from './template.ts'
import { pause } from './waiting.ts'

/** What 3.5 prints in place of the recording, by step number. */
export type NewerAnswers = Readonly<Record<number, RecordedCase>>

/** The difference that a step yields if it gives 3.5's answer. */
export const newerDifference = (step: number): Difference => ({ at: `step ${step}`, expected: '3.4', actual: '3.5' })

const settleMs = 500

/** The recorded answer to `lease revoke` for a lease that does not exist. */
const revokeOfMissingLease = {
  stdout: '',
  stderr: 'Error: failed to revoke lease (etcdserver: requested lease not found)\n',
  exit: 1,
}

export async function playV3CommandScript(
  script: RecordedCase,
  command: readonly string[],
  { server, folder, newer }: { server: ServerProcess; folder: string; newer: NewerAnswers },
): Promise<readonly Difference[]> {
  const variables = await readVariables(server)
  const running = new Map<unknown, Running>()
  const found: Difference[] = []
  /** By lease ID, the time before which the lease cannot have expired. */
  const expiresAtMs = new Map<string, number>()
  const launch = (step: RecordedCase): Running => {
    // A busy machine needs more than the default of 5 s, but a step that expects a timeout should not wait so long.
    const timeout = String(step['argv']).includes('127.0.0.1:9') ? '1s' : '60s'
    const defaults = { ETCDCTL_API: '3', ETCDCTL_ENDPOINTS: server.clientUrl, ETCDCTL_COMMAND_TIMEOUT: timeout }
    return startCommand(command, step, { variables, folder, defaults })
  }
  const revokesOverdueLease = (step: RecordedCase): boolean => {
    const [, id = ''] = /^lease,revoke,(.*)/.exec(String(step['argv'])) ?? []
    return performance.now() >= (expiresAtMs.get(expand(id, variables)) ?? Number.POSITIVE_INFINITY)
  }
  const check = (step: RecordedCase, number: number, seen: Seen): void => {
    for (const [name, pattern] of Object.entries(objectIn(step, 'capture')))
      setId(variables, name, new RegExp(String(pattern)).exec(seen.stdout)?.[1] ?? '')
    const stderr = seen.stderr.replace(/^\{"level":.*\n/gm, '')
    const against = (expected: RecordedCase) => compare(expected, { ...seen, stderr }, variables)
    // A script revokes a lease of two seconds, and a busy machine can take longer to start the command.
    if (revokesOverdueLease(step) && against(revokeOfMissingLease).length === 0) return
    const differences = against({ ...step, ...newer[number] })
    const words = String(step['argv'] ?? step['await']).slice(0, 80)
    found.push(...differences.map(({ at, ...rest }) => ({ ...rest, at: `step ${number} ${words}: ${at}` })))
    if (number in newer) found.push(newerDifference(number))
  }
  const matches = (step: RecordedCase, stdout: string): boolean =>
    compare({ stdout: step['stdout'] ?? '<any>' }, { stdout, stderr: '', exit: 0 }, variables).length === 0
  try {
    const steps = objectsIn(script, 'steps')
    for (const [index, step] of steps.entries()) {
      const one = running.get(step['await'] ?? step['write'])
      if (step['sleepMs'] !== undefined) await pause(Number(step['sleepMs']))
      else if (step['background'] !== undefined) {
        const started = launch(step)
        running.set(step['background'], started)
        await giveTime(started, () => isConnected(started))
        await pause(Number(step['settleMs'] ?? settleMs))
      } else if (one !== undefined && step['write'] !== undefined) {
        await pause(settleMs)
        if (step['close'] === true) one.child.stdin.end()
        else one.child.stdin.write(expand(String(step['text']), variables))
        await pause(settleMs)
      } else if (one !== undefined) {
        if (step['signal'] !== undefined) {
          await giveTime(one, () => matches(step, one.stdout()))
          await pause(settleMs)
          process.kill(one.child.pid ?? 0, String(step['signal']))
        }
        check(step, index + 1, await one.ended)
      } else {
        const startedMs = performance.now()
        // A read after a pause expects a delayed effect, which comes later on a busy machine.
        let seen = await launch(step).ended
        const isAwaited = String(step['argv']).startsWith('get,') && steps[index - 1]?.['sleepMs'] !== undefined
        for (let left = isAwaited ? 50 : 0; left > 0 && !matches(step, seen.stdout); left--)
          seen = await launch(step).ended
        check(step, index + 1, seen)
        const [, id, ttl] = /^lease (\w+) granted with TTL\((\d+)s\)$/m.exec(seen.stdout) ?? []
        if (id !== undefined) expiresAtMs.set(id, startedMs + Number(ttl) * 1000)
      }
    }
    return found
  } finally {
    for (const { child } of running.values()) child.kill('SIGKILL')
  }
}

/** The three standard streams are sockets, so a fourth is a connection. */
function isConnected({ child: { pid } }: Running): boolean {
  try {
    return (
      readdirSync(`/proc/${pid}/fd`).filter((fd) => /^socket/.test(readlinkSync(`/proc/${pid}/fd/${fd}`))).length > 3
    )
  } catch {
    return false
  }
}

const setId = (variables: Map<string, string | number>, name: string, hex: string) =>
  variables.set(name, hex).set(`${name}16`, hex.padStart(16))

async function readVariables({ clientUrl, peerUrl }: ServerProcess): Promise<Map<string, string | number>> {
  const response = await fetch(`${clientUrl}/v3/maintenance/status`, { method: 'POST', body: '{}' })
  const { header } = JSON.parse(await response.text())
  const variables = new Map<string, string | number>([
    ['rev', Number(header.revision)],
    ['endpoint', clientUrl],
    ['hostport', new URL(clientUrl).host],
    ['peer', peerUrl],
    ['memberNumber', header.member_id],
    ['clusterNumber', header.cluster_id],
  ])
  setId(variables, 'member', BigInt(header.member_id).toString(16))
  return setId(variables, 'cluster', BigInt(header.cluster_id).toString(16))
}
