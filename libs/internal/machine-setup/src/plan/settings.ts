/** What fleet.conf says about a machine, and what the procedures write into it. */

import { urlHostname } from '@cluster/http'
import { siblingUrl } from '@cluster/trust'
import type { Machine } from '../facts.ts'
import { listIn, type Settings } from '../fleet-conf.ts'
import { memberUrls, urlPrefixAt, urlsIn } from '../layout.ts'
import { type Refused, refuse } from './plan.ts'

export const hasJoined = ({ settings }: Machine): boolean => settings['trust_dir'] !== undefined

export const keepsStore = ({ settings }: Machine): boolean => settings['store_dir'] !== undefined

export const isMember = (machine: Machine): boolean =>
  hasJoined(machine) && (keepsStore(machine) || machine.settings['peers'] !== undefined)

/** The etcd in which a member has the store. Empty for any other machine. */
export const etcdServersOf = (machine: Machine): readonly string[] =>
  isMember(machine) && !keepsStore(machine) ? listIn(machine.settings, 'etcd_servers') : []

/** False on a new machine, and on a clone that has been given an ID of its own. */
export const holdsOwnCertificate = ({ certificate, id }: Machine): boolean =>
  certificate !== undefined && (certificate.holder ?? id) === id

/** Whether the machine has seen the newest of these CAs replaced, or begun to replace it. */
export function isCaRetired({ authorities: { trusted, history } }: Machine, fingerprints: readonly string[]): boolean {
  const newest = fingerprints.at(-1) ?? ''
  return history.includes(newest) && trusted.length > 0 && trusted.at(-1) !== newest
}

/** The host of a member's listeners. */
export function peerHost({ settings }: Machine): string | undefined {
  const url = settings['peer_address'] ?? ''
  return URL.canParse(url) ? urlHostname(url) : undefined
}

/** The address that the machine has had in its cluster so far. After an interrupted move there are two. */
export const formerAddresses = (machine: Machine): readonly string[] =>
  hasJoined(machine) ? [...new Set([peerHost(machine) ?? [], machine.certificate?.address ?? []].flat())] : []

/** The peer URLs of the other members, as far as this machine knows them. */
export function knownPeers(machine: Machine): readonly string[] {
  const { settings, saved, fence } = machine
  const clients = [...saved.clients, ...(isMember(machine) ? [] : urlsIn(settings['etcd_servers']))]
  const peers = [
    ...(fence?.peers ?? []),
    ...(saved.peers ?? []),
    ...urlsIn(settings['peers']),
    ...clients.map((url) => siblingUrl(url, 'client', 'peer')),
  ]
  return [...new Set(peers)].filter((url) => url !== settings['peer_address'])
}

const memberKeys = ['store_dir', 'store_listen', 'peers', 'peer_address', 'join_listen']

/** A machine whose store was configured by hand is not made part of a cluster. */
export function refuseConfiguredStore({ settings, configFile }: Machine): Refused | undefined {
  const key = [...memberKeys, 'etcd_servers'].find((one) => settings[one] !== undefined)
  return key === undefined ? undefined : refuse({ kind: 'store-configured', configFile, key })
}

/** The settings of every machine, which has the ID `id` and the address `address` from now on. */
export const baseSettings = (machine: Machine, id: string, address: string): Settings => ({
  trust_dir: machine.paths.trust,
  ...(id === machine.id ? {} : { machine_id: id }),
  ...(machine.settings['audit_log'] === undefined ? { audit_log: machine.paths.auditLog } : {}),
  ...movedSettings(machine, address),
})

/** Removes the access to the store of a classic cluster, which would take precedence over the machine's certificate. */
export const withoutClassicStore: Settings = Object.fromEntries(
  ['cafile', 'certfile', 'keyfile', 'crlfile', 'username', 'password'].map((name) => [`etcd_${name}`, undefined]),
)

/** The settings of a member at `address`, which knows the members with these peer URLs. Without `etcdServers`, it keeps a copy of the store. */
export function memberSettings(
  { paths, port }: Machine,
  address: string,
  peerUrls: readonly string[] = [],
  etcdServers: readonly string[] = [],
): Settings {
  const { client, peer, join } = memberUrls(address, port)
  return {
    store_dir: etcdServers.length === 0 ? paths.store : undefined,
    store_listen: client,
    peers: [...new Set([...peerUrls, peer])].join(),
    peer_address: peer,
    join_listen: join,
    etcd_servers: etcdServers.join() || undefined,
  }
}

export const agentSettings = (clientUrls: readonly string[]): Settings => ({
  ...Object.fromEntries(memberKeys.map((key) => [key, undefined])),
  etcd_servers: clientUrls.join(),
})

/**
 * A machine has one address, so each setting that repeats the former one follows to the new one. A setting with any other
 * value is the operator's choice, and stays.
 */
export function movedSettings(machine: Machine, address: string): Settings {
  const { settings } = machine
  const moved: Record<string, string> = {}
  for (const old of formerAddresses(machine).filter((one) => one !== address)) {
    for (const key of ['public_ip', 'overlay_iface']) if (settings[key] === old) moved[key] = address
    const listen = moved['listen'] ?? settings['listen'] ?? ''
    if (listen.includes(urlPrefixAt(old))) moved['listen'] = listen.replaceAll(urlPrefixAt(old), urlPrefixAt(address))
  }
  return moved
}
