/**
 * `fleetctl names setup`: starts this machine's name server, and points the resolver at it once it answers. The package's
 * script makes each change, because units, dhclient and the package's removal need them too.
 */
import { existsSync } from 'node:fs'
import {
  isResolvedStub,
  nameServerAddress,
  parseNameServers,
  resolvConfPath,
  upstreamConfPath,
  upstreamsCacheMs,
} from '@cluster/dns'
import {
  checkNameServerStatus,
  checkResolver,
  findNameServerPortConflict,
  isNameServerEnabled,
} from '../doctor/check-name-server.ts'
import type { HostCheckResult, HostProbe } from '../doctor/host-probe.ts'
import type { SetupHost } from '../host.ts'
import { MachineSetupError, nothingChanged } from '../refusal.ts'
import { createLocalHostProbe } from './local-probe.ts'

const script = '/usr/lib/cluster/names-setup'
const seeLog = "see journalctl -u 'fleet-dns*'"

/** What `setUpNames` and `undoNames` need from their caller. */
export type NameSetupHost = Pick<SetupHost, 'clock' | 'signal' | 'runProgram' | 'notify'>

/** How this machine resolves names after `setUpNames`. */
export type NameSetupResult = {
  /** Whether systemd-resolved asks the name server. If not, resolv.conf names it. */
  readonly usesResolved: boolean
  /** Whether it was set up before. If not, containers that run already need a restart. */
  readonly wasEnabled: boolean
  readonly warnings: readonly HostCheckResult[]
}

const failed = (message: string, hint: string | undefined) =>
  new MachineSetupError('machine-setup/names-failed', message, { hint })

function requirePackagedMachine({ isRoot }: HostProbe): void {
  if (!existsSync(script) || !existsSync('/run/systemd/system'))
    throw nothingChanged(
      'this computer lacks systemd or the package "cluster"',
      'run this command on each machine of the cluster',
    )
  if (!isRoot) throw nothingChanged('only root can change how this machine resolves names', 'run this command as root')
}

async function run({ runProgram, signal }: NameSetupHost, ...argv: [string, ...string[]]): Promise<void> {
  const hint = argv[0] === script ? 'the reason is in its output above' : seeLog
  if ((await runProgram(argv, signal)) !== 0) throw failed(`"${argv.join(' ')}" failed`, hint)
}

/**
 * Makes this machine and its containers resolve the cluster's names. It needs root and the Debian package.
 *
 * @param method `resolv-conf` replaces that file even if it points at systemd-resolved
 * @throws MachineSetupError `machine-setup/refused`; `machine-setup/names-failed`, after the changes were taken back
 */
export async function setUpNames(
  host: NameSetupHost,
  method: 'auto' | 'resolv-conf' = 'auto',
): Promise<NameSetupResult> {
  const probe = createLocalHostProbe(host)
  requirePackagedMachine(probe)
  if ((await probe.run('ip', '-V')) === undefined)
    throw nothingChanged('the program "ip" is missing', 'apt-get install iproute2')
  const conflict = await findNameServerPortConflict(probe)
  if (conflict !== undefined) throw nothingChanged(conflict.message, conflict.hint ?? '')

  const servers = parseNameServers((await probe.read(resolvConfPath)) ?? '')
  const hasResolved = (await probe.run('systemctl', 'is-active', 'systemd-resolved.service'))?.trim() === 'active'
  const usesResolved = method === 'auto' && hasResolved && servers.length > 0 && servers.every(isResolvedStub)
  const wasEnabled = await isNameServerEnabled(probe)
  const results = await connect(host, probe, usesResolved ? 'restore' : 'switch').catch(async (error: unknown) => {
    // Also after Ctrl-C. A machine that was set up before keeps its name server.
    const isUndoable = !wasEnabled || !servers.includes(nameServerAddress)
    if (isUndoable) await host.runProgram([script, wasEnabled ? 'restore' : 'undo'], new AbortController().signal)
    if (!wasEnabled) host.notify({ kind: 'names-undone' })
    throw error
  })

  return { usesResolved, wasEnabled, warnings: results.filter(({ state }) => state !== 'good') }
}

/** Starts the units, runs the step for resolv.conf, and gives the warnings. Throws unless names resolve afterwards. */
async function connect(host: NameSetupHost, probe: HostProbe, step: 'switch' | 'restore') {
  const services = ['fleet-dns.service', 'fleet-dns-resolved.service']
  await run(host, 'systemctl', '--quiet', 'enable', 'fleet-dns.socket', ...services)
  // The socket may be active although another program has deleted its link.
  await run(host, script, 'add-link')
  // This starts the socket too. It holds queries while the server restarts, which repairs one that hangs.
  await run(host, 'systemctl', 'restart', ...services)
  let status = await probe.askNameServer()
  for (let left = 5; status === undefined && left > 0; left--) {
    await host.clock.sleep(1000, host.signal)
    host.signal.throwIfAborted()
    status = await probe.askNameServer()
  }
  if (status === undefined) throw failed(`the name server at ${nameServerAddress} does not answer`, seeLog)
  await run(host, script, step)
  // The server caches its upstreams. If systemd-resolved is still among them, the check would report a loop.
  await host.clock.sleep(upstreamsCacheMs, host.signal)
  host.signal.throwIfAborted()
  const results = [await checkResolver(probe), ...(await checkNameServerStatus(probe))]
  const failure = results.find(({ state }) => state === 'error')
  if (failure !== undefined) throw failed(failure.message, failure.hint)
  return results
}

/** Reverts `setUpNames`. @throws MachineSetupError `machine-setup/refused` or `machine-setup/names-failed` */
export async function undoNames(host: NameSetupHost): Promise<Pick<NameSetupResult, 'wasEnabled'>> {
  const probe = createLocalHostProbe(host)
  requirePackagedMachine(probe)
  const servers = parseNameServers((await probe.read(resolvConfPath)) ?? '')
  if (servers.includes(nameServerAddress) && (await probe.read(upstreamConfPath)) === undefined)
    throw nothingChanged(
      `the former ${resolvConfPath} is gone`,
      `write your name servers into ${upstreamConfPath}, and try again`,
    )
  const wasEnabled = await isNameServerEnabled(probe)
  await run(host, script, 'undo')
  return { wasEnabled }
}
