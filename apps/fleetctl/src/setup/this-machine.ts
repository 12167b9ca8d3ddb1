/** This machine as the set-up commands see it: its ID, its files, its fleet.conf and its fleetd. */

import { existsSync, readdirSync } from 'node:fs'
import { readFile, readlink, rename } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { connectFleet, defaultEndpoint, type FleetClient, isFleetApiError } from '@cluster/fleet-api'
import { defaultConfigFile, filesBesideStore, type StoreRequest } from '@cluster/fleet-api/internal'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import { resolveTrustDirectoryPaths } from '@cluster/trust/files'
import type { CommandContext } from '../context.ts'
import { openFleetConf } from '../files/fleet-conf.ts'
import { timeoutMsOf } from '../flags.ts'
import { nothingChanged, settingsError } from '../print/messages.ts'
import type { MachineFlags } from './local-command.ts'

export type ThisMachine = Awaited<ReturnType<typeof readThisMachine>>

export const toBeginAnew = 'To leave its cluster and delete its data: apt-get purge cluster, then install it again'

export async function readThisMachine(context: CommandContext, flags: MachineFlags) {
  const conf = await openFleetConf(flags.config)
  const ownId = flags.machineId || ((await context.host.machineId()) ?? '')
  const id = flags.machineId || conf.get('machine_id') || ownId
  if (!/^[0-9a-f]{32}$/.test(id)) {
    const hint = 'it has 32 hex digits, as in /etc/machine-id; or give --machine-id as fleetd has it'
    throw settingsError(`"${id}" is not the ID of a machine`, hint)
  }
  const trust = conf.get('trust_dir') ?? join(flags.dir, 'trust')
  const store = conf.get('store_dir') ?? join(flags.dir, 'store')
  const listenUrl = conf.get('store_listen') ?? ''
  const port = flags.port || Number(/:(\d+)\/?$/.exec(listenUrl)?.[1] ?? 2379)
  return {
    id,
    hostName: conf.get('host_name') || hostname(),
    conf,
    configFile: flags.config,
    trust,
    files: resolveTrustDirectoryPaths(trust),
    store,
    /** The peer URLs that fleetd has saved. */
    peersFile: filesBesideStore(store, trust).peers,
    port,
    hasJoined: conf.get('trust_dir') !== undefined,
    isMember: conf.get('trust_dir') !== undefined && conf.get('store_dir') !== undefined,
    hasStoreData: () => existsSync(store) && readdirSync(store).some((name) => !name.startsWith('.')),
    /** The settings of every machine in a cluster. An existing `audit_log` stays. */
    baseSettings: (machine: string) => ({
      trust_dir: trust,
      ...(machine === id ? {} : { machine_id: machine }),
      ...(conf.get('audit_log') === undefined ? { audit_log: join(flags.dir, 'audit.log') } : {}),
    }),
    /** The settings of a member at `address`, which knows the members with these peer URLs. */
    memberSettings(address: string, peerUrls: readonly string[] = []) {
      const { client, peer, joins } = urlsAt(address, port)
      const peers = [...new Set([...peerUrls, peer])].join()
      return {
        store_dir: store,
        store_listen: client,
        peers,
        peer_address: peer,
        join_listen: joins,
        etcd_servers: undefined,
      }
    },
    /** Asks the next start of fleetd to do this with its store. */
    async request(request: StoreRequest): Promise<void> {
      ensureDirectory(join(store, '..'), 0o755)
      await writeFileAtomic(filesBesideStore(store).request, request, { mode: 0o600, fsync: true })
    },
    fleetd: createFleetdService(
      context,
      flags,
      flags.config === defaultConfigFile && existsSync('/run/systemd/system'),
    ),
  }
}

/** A member's three listeners, on consecutive ports: store clients, store peers, and join requests. */
export function urlsAt(address: string, firstPort: number) {
  const host = address.includes(':') ? `[${address}]` : address
  const urlOf = (port: number): string => `https://${host}:${port}`
  return { client: urlOf(firstPort), peer: urlOf(firstPort + 1), joins: urlOf(firstPort + 2) }
}

/** The URLs in a file or a setting. A missing file has none. */
export const readUrls = async (path: string): Promise<readonly string[]> =>
  urlsIn(await readFile(path, 'utf8').catch(() => ''))

export const urlsIn = (text = ''): readonly string[] => text.match(/https:\/\/(\[[\da-f:.]+\]|[\w.-]+):\d+/gi) ?? []

/** Renames a file or folder, if it exists, to a name with the time. Returns that name. */
export async function moveAside(path: string, nowMs: number): Promise<string | undefined> {
  if (!existsSync(path)) return undefined
  const aside = `${path}.before-${new Date(nowMs).toISOString().replace(/:|\.\d+/g, '')}`
  await rename(path, aside)
  return aside
}

/** The fleet.conf keys that name a store. A machine that sets one by hand is not made part of a cluster. */
const storeKeys = ['store_dir', 'store_listen', 'peers', 'peer_address', 'join_listen', 'etcd_servers']

export function refuseConfiguredStore({ conf, configFile }: ThisMachine): void {
  const taken = storeKeys.find((key) => conf.get(key) !== undefined)
  if (taken !== undefined)
    throw nothingChanged(`${configFile} sets ${taken} already`, 'remove that line, and try again')
}

/** systemd points this link at the ID of fleetd's current run. */
const invocationLink = '/run/systemd/units/invocation:fleetd.service'

/** @param isManaged false if fleetd has another configuration than the package's, so that the user starts it */
function createFleetdService({ runProgram, clock, signal }: CommandContext, flags: MachineFlags, isManaged: boolean) {
  const succeeds = async (...args: readonly string[]): Promise<boolean> =>
    isManaged && (await runProgram(['systemctl', '--quiet', ...args], signal)) === 0
  const systemctl = async (...args: readonly string[]): Promise<void> => {
    if (isManaged && !(await succeeds(...args)))
      throw settingsError(`"systemctl ${args.join(' ')}" failed`, 'see: journalctl -u fleetd')
  }
  /** The result of `read` on this machine's fleetd. Undefined if that does not answer, or refuses. */
  async function ask<Value>(read: (fleet: FleetClient) => Promise<Value | undefined>): Promise<Value | undefined> {
    if (!isManaged) return undefined
    await using fleet = connectFleet({ endpoint: defaultEndpoint, timeoutMs: 10_000 })
    return await read(fleet).catch((error: unknown) => {
      if (!isFleetApiError(error)) throw error
      return undefined
    })
  }
  return {
    ask,
    isManaged,
    succeeds,
    systemctl,
    /** The socket unit stops too, or any fleetctl would start fleetd again. */
    stop: () => systemctl('stop', 'fleetd.socket', 'fleetd.service'),
    /**
     * Starts or restarts fleetd, also for later boots. It waits until the old process has ended, but not until the new
     * one is ready, because that may wait for other members.
     */
    async restart(): Promise<void> {
      const invocation = (): Promise<string> => readlink(invocationLink).catch(() => '')
      const old = await invocation()
      await succeeds('reset-failed', 'fleetd.service', 'fleetd.socket')
      await systemctl('enable', 'fleetd.service')
      await systemctl('restart', '--no-block', 'fleetd.service')
      for (let left = 600; isManaged && left > 0 && [old, ''].includes(await invocation()); left--) {
        await clock.sleep(100, signal)
        signal.throwIfAborted()
      }
    },
    /**
     * Polls this machine's fleetd until `read` gives a value.
     *
     * @throws FleetctlError after `--timeout`; the errors of `read` that are not those of the API
     */
    async waitFor<Value>(what: string, read: (fleet: FleetClient) => Promise<Value | undefined>): Promise<Value> {
      const deadlineMs = clock.monotonicMs() + (timeoutMsOf(flags) ?? Infinity)
      while (clock.monotonicMs() < deadlineMs) {
        await clock.sleep(500, signal)
        signal.throwIfAborted()
        const value = await ask(read)
        if (value !== undefined) return value
      }
      throw settingsError(
        `fleetd did not ${what} within ${flags.timeout} s`,
        'it keeps trying; see: journalctl -u fleetd',
      )
    },
  }
}
