/** This machine's fleetd, through systemd and through its socket. */
import { existsSync } from 'node:fs'
import { readFile, readlink } from 'node:fs/promises'
import { connectFleet, defaultEndpoint, type FleetClient, isFleetApiError } from '@cluster/fleet-api'
import { match } from 'ts-pattern'
import type { SetupHost } from '../host.ts'
import { filesBesideStore } from '../layout.ts'
import { MachineSetupError, refusalError } from '../refusal.ts'
import type { Goal } from '../step.ts'

export const systemctlSucceeds = async (
  { runProgram, signal }: SetupHost,
  ...args: readonly string[]
): Promise<boolean> => (await runProgram(['systemctl', '--quiet', ...args], signal)) === 0

export async function runSystemctl(host: SetupHost, ...args: readonly string[]): Promise<void> {
  if (await systemctlSucceeds(host, ...args)) return
  const hint = 'see: journalctl -u fleetd'
  throw new MachineSetupError('machine-setup/systemctl-failed', `"systemctl ${args.join(' ')}" failed`, { hint })
}

/** The ID of fleetd's current run, which may still be starting; `''` if it is stopped. */
export const readInvocation = ({ root = '' }: SetupHost): Promise<string> =>
  readlink(`${root}/run/systemd/units/invocation:fleetd.service`).catch(() => '')

type Read<Value> = (fleet: FleetClient) => Promise<Value | undefined>

/** The result of `read`; undefined if fleetd does not answer, or refuses. The socket starts a fleetd that is stopped. */
export async function askFleetd<Value>({ root = '' }: SetupHost, read: Read<Value>): Promise<Value | undefined> {
  await using fleet = connectFleet({
    endpoint: `unix://${root}${new URL(defaultEndpoint).pathname}`,
    timeoutMs: 10_000,
  })
  return await read(fleet).catch((error: unknown) => {
    if (!isFleetApiError(error)) throw error
    return undefined
  })
}

/**
 * Starts or restarts fleetd, also for later boots. It waits until the old process has ended, but not until the new one is
 * ready, because that may wait for other members.
 */
export async function restartFleetd(host: SetupHost): Promise<void> {
  const { clock, signal } = host
  const old = await readInvocation(host)
  // A pattern matches only units that are loaded. For the name of one that is not, systemctl prints an error.
  await systemctlSucceeds(host, 'reset-failed', 'fleetd.*')
  await runSystemctl(host, 'enable', 'fleetd.service')
  await runSystemctl(host, 'restart', '--no-block', 'fleetd.service')
  for (let left = 600; left > 0 && [old, ''].includes(await readInvocation(host)); left--) {
    await clock.sleep(100, signal)
    signal.throwIfAborted()
  }
}

/** Polls fleetd until `read` gives a value. @throws `machine-setup/timeout`; the errors of `read` that are not the API's */
export async function pollFleetd<Value>(host: SetupHost, what: string, read: Read<Value>): Promise<Value> {
  const { clock, signal, timeoutMs = Infinity } = host
  const deadlineMs = clock.monotonicMs() + timeoutMs
  while (clock.monotonicMs() < deadlineMs) {
    await clock.sleep(500, signal)
    signal.throwIfAborted()
    const value = await askFleetd(host, read)
    if (value !== undefined) return value
  }
  const hint = 'it keeps trying; see: journalctl -u fleetd'
  throw new MachineSetupError('machine-setup/timeout', `fleetd did not ${what} within ${timeoutMs / 1000} s`, { hint })
}

/** @throws `machine-setup/timeout`; `machine-setup/refused` if fleetd refuses to continue alone */
export async function waitForGoal(host: SetupHost, store: string, goal: Goal): Promise<void> {
  const { signal } = host
  const isHealthy = async (fleet: FleetClient) => (await fleet.health(signal)) !== undefined
  const isReached = (fleet: FleetClient): Promise<boolean> =>
    match(goal)
      .with({ kind: 'healthy' }, () => isHealthy(fleet))
      .with({ kind: 'voting' }, async ({ peerUrl }) => {
        await fleet.health(signal)
        return (await fleet.store(signal)).members.some(
          ({ peerUrls, name, votes, behind }) =>
            peerUrls.includes(peerUrl) && name !== '' && votes && behind !== undefined,
        )
      })
      .with({ kind: 'alone' }, async () => {
        const files = filesBesideStore(store)
        const [message, ...remedy] = (await readFile(files.refusal, 'utf8').catch(() => '')).split('\n')
        if (message) throw refusalError({ kind: 'by-fleetd', message, remedy: remedy.join('; ') })
        return (
          !existsSync(files.request) && (await fleet.store(signal)).members.length === 1 && (await isHealthy(fleet))
        )
      })
      .with({ kind: 'restored' }, async () => (await fleet.authority(signal)).revoking.length === 0)
      .exhaustive()
  const what = goal.kind === 'restored' ? 'finish the restore' : 'get ready'
  await pollFleetd(host, what, async (fleet) => (await isReached(fleet)) || undefined)
}
