/** The way to a far cluster: the ssh of this computer forwards a socket here to where fleetd listens there. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { FleetEndpoint } from '@cluster/fleet-api'
import type { Context } from '../context.ts'
import { SettingsError } from '../print/failure.ts'
import { knownHostsFile, sshCall, tunnelPlace } from './ssh.ts'

export type Tunnel = AsyncDisposable & {
  /** Where the far fleetd can be asked here. */
  readonly endpoint: string
}

/**
 * Opens it through the machine that `--tunnel` names. ssh may ask the person.
 *
 * @throws SettingsError `fleetctl/tunnel-failed`; the interruption of the person
 */
export async function openTunnel(
  context: Pick<Context, 'settings' | 'host' | 'signal'>,
  endpoint: FleetEndpoint,
): Promise<Tunnel> {
  const { settings, signal } = context
  const { user = settings.sshUsername, address, port } = tunnelPlace(settings.tunnel)
  const place = placeOf(endpoint)
  await context.host.makeFolderFor(knownHostsFile(context))
  const folder = await mkdtemp(join(tmpdir(), 'fleetctl-'))
  const socket = join(folder, 'fleet.sock')
  const [program, ...words] = sshCall(context, address, { user, port, mayAsk: true, isDirect: true })
  const forwarding = ['-o', 'ExitOnForwardFailure=yes', '-L', `${socket}:${place}`]
  // The far side speaks when the way is open, and ends when this program does, however it ends.
  const ssh = spawn(program, [...forwarding, ...words, 'echo open; exec cat'], { stdio: ['pipe', 'pipe', 'inherit'] })
  const close = async (): Promise<void> => {
    ssh.kill()
    await rm(folder, { recursive: true, force: true })
  }
  const failed = (why: string, hint: string): SettingsError =>
    new SettingsError('fleetctl/tunnel-failed', `no tunnel through ${address}: ${why}`, { hint })
  try {
    const ended = once(ssh, 'exit', { signal }).then(
      () => 'ended' as const,
      (cause: unknown) => {
        signal.throwIfAborted()
        throw failed(cause instanceof Error ? cause.message : String(cause), 'install openssh-client')
      },
    )
    const first = await Promise.race([once(ssh.stdout, 'data').then(() => 'open' as const), ended])
    if (first === 'open') {
      ended.catch(() => undefined)
      return { endpoint: `unix://${socket}`, [Symbol.asyncDispose]: close }
    }
    throw failed('ssh ended; its own words are above', `check that "ssh ${user}@${address}" works`)
  } catch (error) {
    await close()
    throw error
  }
}

/** Where fleetd listens, as the far machine sees it. */
function placeOf(endpoint: FleetEndpoint): string {
  if (endpoint.kind === 'unix') return endpoint.socketPath
  if (endpoint.kind === 'http') {
    const { hostname, port } = new URL(endpoint.baseUrl)
    return `${hostname}:${port === '' ? '80' : port}`
  }
  throw new SettingsError('fleetctl/invalid-settings', '--tunnel does not go with an https endpoint', {
    hint: 'the tunnel is encrypted already: name the socket or the http address of fleetd on the far machine',
  })
}
