/**
 * `fleetctl names setup`: starts this machine's name server, and points the resolver at it once it answers. The package's
 * script makes each change, because units, dhclient and the package's removal need them too.
 */
import { existsSync } from 'node:fs'
import { exitCodes } from '@cluster/cli'
import {
  isResolvedStub,
  parseNameServers,
  resolvConfPath,
  upstreamConfPath,
  upstreamsCacheMs,
} from '@cluster/dns/internal/host'
import { clusterDomain, nameServerAddress } from '@cluster/dns/internal/zone'
import {
  checkNameServerStatus,
  checkResolver,
  findNameServerPortConflict,
  type HostProbe,
  isNameServerEnabled,
} from '@cluster/fleet-ops/internal'
import type { CommandContext } from '../context.ts'
import { createLocalHostProbe } from '../machines/host-probe.ts'
import { nothingChanged, settingsError } from '../print/messages.ts'

const script = '/usr/lib/cluster/names-setup'
const seeLog = "see journalctl -u 'fleet-dns*'"

function requirePackagedMachine({ isRoot }: HostProbe): void {
  if (!existsSync(script) || !existsSync('/run/systemd/system'))
    throw nothingChanged(
      'this computer lacks systemd or the package "cluster"',
      'run this command on each machine of the cluster',
    )
  if (!isRoot) throw nothingChanged('only root can change how this machine resolves names', 'run this command as root')
}

async function run({ runProgram, signal }: CommandContext, ...argv: [string, ...string[]]): Promise<void> {
  if ((await runProgram(argv, signal)) !== 0) throw settingsError(`"${argv.join(' ')}" failed`, seeLog)
}

/** @param method `resolv-conf` replaces that file even if it points at systemd-resolved */
export async function setUpNames(context: CommandContext, method: 'auto' | 'resolv-conf'): Promise<number> {
  const probe = createLocalHostProbe(context)
  requirePackagedMachine(probe)
  if ((await probe.run('ip', '-V')) === undefined)
    throw nothingChanged('the program "ip" is missing', 'apt-get install iproute2')
  const conflict = await findNameServerPortConflict(probe)
  if (conflict !== undefined) throw nothingChanged(conflict.message, conflict.hint ?? '')

  const servers = parseNameServers((await probe.read(resolvConfPath)) ?? '')
  const hasResolved = (await probe.run('systemctl', 'is-active', 'systemd-resolved.service'))?.trim() === 'active'
  const usesResolved = method === 'auto' && hasResolved && servers.length > 0 && servers.every(isResolvedStub)
  const wasEnabled = await isNameServerEnabled(probe)
  const results = await connect(context, probe, usesResolved ? 'restore' : 'switch').catch(async (error: unknown) => {
    // Also after Ctrl-C. A machine that was set up before keeps its name server.
    const isUndoable = !wasEnabled || !servers.includes(nameServerAddress)
    if (isUndoable) await context.runProgram([script, wasEnabled ? 'restore' : 'undo'], new AbortController().signal)
    if (!wasEnabled) context.io.stderr.write('All changes were taken back.\n')
    throw error
  })

  const how = usesResolved
    ? `systemd-resolved asks it for ${clusterDomain}, on the link fleet-dns. Containers of units get --dns when they start.`
    : `${resolvConfPath} names it alone; other names go to the servers in ${upstreamConfPath}.`
  context.io.stdout.write(`The name server answers at ${nameServerAddress}.\n${how}\n`)
  for (const { state, message, hint } of results)
    if (state !== 'good') context.io.stderr.write(`${state}: ${message}\n  -> ${hint}\n`)
  if (!wasEnabled) context.io.stderr.write('Containers that run already get the names after a restart.\n')
  return exitCodes.done
}

/** Starts the units, runs the step for resolv.conf, and gives the warnings. Throws unless names resolve afterwards. */
async function connect(context: CommandContext, probe: HostProbe, step: 'switch' | 'restore') {
  const services = ['fleet-dns.service', 'fleet-dns-resolved.service']
  await run(context, 'systemctl', '--quiet', 'enable', 'fleet-dns.socket', ...services)
  // The socket may be active although another program has deleted its link.
  await run(context, script, 'add-link')
  // This starts the socket too. It holds queries while the server restarts, which repairs one that hangs.
  await run(context, 'systemctl', 'restart', ...services)
  let status = await probe.askNameServer()
  for (let left = 5; status === undefined && left > 0; left--) {
    await context.clock.sleep(1000, context.signal)
    context.signal.throwIfAborted()
    status = await probe.askNameServer()
  }
  if (status === undefined) throw settingsError(`the name server at ${nameServerAddress} does not answer`, seeLog)
  await run(context, script, step)
  // The server caches its upstreams. If systemd-resolved is still among them, the check would report a loop.
  await context.clock.sleep(upstreamsCacheMs, context.signal)
  context.signal.throwIfAborted()
  const results = [await checkResolver(probe), ...(await checkNameServerStatus(probe))]
  const failure = results.find(({ state }) => state === 'error')
  if (failure !== undefined) throw settingsError(failure.message, failure.hint)
  return results
}

export async function undoNames(context: CommandContext): Promise<number> {
  const probe = createLocalHostProbe(context)
  requirePackagedMachine(probe)
  const servers = parseNameServers((await probe.read(resolvConfPath)) ?? '')
  if (servers.includes(nameServerAddress) && (await probe.read(upstreamConfPath)) === undefined)
    throw nothingChanged(
      `the former ${resolvConfPath} is gone`,
      `write your name servers into ${upstreamConfPath}, and try again`,
    )
  const wasEnabled = await isNameServerEnabled(probe)
  await run(context, script, 'undo')
  context.io.stdout.write('The name server is off, and this machine resolves names without it.\n')
  if (wasEnabled)
    context.io.stderr.write(`Restart the containers that ask ${nameServerAddress}: they resolve no name.\n`)
  return exitCodes.done
}
