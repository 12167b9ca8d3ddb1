/** Authorizes the store requests of clients that have an agent certificate, with the rules and the quota of `@cluster/auth`. */
import {
  type AgentAuthContext,
  type AgentStorePermission,
  authorizeAgentRequest,
  createAgentStorageQuota,
  type StoreRequest,
} from '@cluster/auth/internal'
import type { HttpPeer } from '@cluster/http'
import { follow, type Kv } from '@cluster/kv'
import { allowManyListeners, type ByteString, byteStringOf, type Clock, decodeUtf8ByteString } from '@cluster/prelude'
import type { LeaseAttributes } from '@cluster/subnet'
import {
  encodeOwnedLease,
  foreignLeaseMessage,
  formatIp4,
  isLeasableSubnetKey,
  parseLeaseAttributes,
  readLeaseOwner,
  readVtepMac,
} from '@cluster/subnet/internal'
import type { TrustAuditEntry } from './audit.ts'

/** The options of `createAgentAuthorizer`. */
export type AgentAuthorizerOptions = {
  /** What an agent may read and write: `agentRights` of `@cluster/fleet`. */
  readonly rights: readonly AgentStorePermission[]
  /** The key prefixes of fleet's registry and of the overlay network. */
  readonly fleetPrefix: string
  readonly overlayPrefix: string
  readonly clock: Clock
  /** Receives each denied request. */
  readonly audit?: ((entry: TrustAuditEntry) => void) | undefined
}

type StoreReader = {
  readonly valueAt: (key: ByteString) => ByteString | undefined
  readonly childrenAt: (key: ByteString) => readonly ByteString[] | undefined
  readonly memberUrls: () => readonly string[]
}

/** Returns the rule that denies a request, another value to store, or undefined to allow the request as it is. */
type Authorize = (request: StoreRequest, store: StoreReader) => string | { readonly value: ByteString } | undefined

/** Creates the store's authorization hook, which restricts only agents. */
export function createAgentAuthorizer({ rights, fleetPrefix, overlayPrefix, clock, audit }: AgentAuthorizerOptions) {
  const quota = createAgentStorageQuota(rights, { fleet: fleetPrefix, overlay: overlayPrefix, readLeaseOwner })
  const [fleet, overlay] = [byteStringOf(fleetPrefix), byteStringOf(overlayPrefix)]

  /**
   * Whether a write claims the hardware address in another machine's lease. Peers give such an address to the older key,
   * so an agent could otherwise cut off every machine that has joined after it.
   */
  function takesForeignMac(
    lease: LeaseAttributes,
    replaces: ByteString | undefined,
    machine: string,
    store: StoreReader,
  ) {
    const [mac, before] = [readVtepMac(lease.backendData), replaces === undefined ? undefined : parseLease(replaces)]
    if (mac === undefined || (before?.publicIp === lease.publicIp && readVtepMac(before.backendData) === mac))
      return false
    const subnets = `${overlay}/subnets`
    return (store.childrenAt(subnets) ?? []).some((name) => {
      const value = store.valueAt(`${subnets}/${name}`)
      // Parsing every lease would be slow, and neither flannel nor this gate writes an address with escapes.
      if (value === undefined || !value.toLowerCase().includes(mac)) return false
      const other = parseLease(value)
      const isRival = other?.publicIp !== lease.publicIp && readLeaseOwner(decodeUtf8ByteString(value)) !== machine
      return isRival && readVtepMac(other?.backendData) === mac
    })
  }

  function gate({ peer, method }: { readonly peer: HttpPeer; readonly method: string }): Authorize | undefined {
    if (peer.kind !== 'tcp' || peer.certificate?.role?.role !== 'agent') return undefined
    const { role, addresses = [] } = peer.certificate
    const machine = role.holder
    return (request, store) => {
      const refuse = (rule: string): string => {
        const path = decodeUtf8ByteString(request.kind === 'route' ? request.path : `/v2/keys${request.key}`)
        audit?.({ user: `fleetd on ${machine}`, address: peer.address, method, path, status: 401, rule })
        return rule
      }
      const leases = createLeaseRules({ machine, addresses }, overlay, store)
      const facts = { machine: byteStringOf(machine), fleet, overlay, valueAt: store.valueAt, leases }
      const right = authorizeAgentRequest(rights, request, facts)
      const isLease = 'replaces' in request && request.key.startsWith(`${overlay}/subnets/`)
      if (right.kind === 'deny') {
        const before = isLease ? request.replaces : undefined
        const isForeign = before !== undefined && parseLease(before) !== undefined && !leases.isOwn(before)
        return refuse(isForeign ? foreignLeaseMessage : right.rule)
      }
      if (request.kind !== 'put') return undefined
      // The store records the owner of a lease, so that a machine cannot name another one, and flanneld need not know.
      const lease = isLease ? parseLease(request.value) : undefined
      if (lease !== undefined && takesForeignMac(lease, request.replaces, machine, store))
        return refuse('the hardware address is in the lease of another machine')
      const value = lease === undefined ? decodeUtf8ByteString(request.value) : encodeOwnedLease(lease, machine)
      const room = quota.admit(machine, decodeUtf8ByteString(request.key), value, clock.monotonicMs(), store.childrenAt)
      if (room.kind === 'deny') return refuse(room.rule)
      return lease && { value: byteStringOf(value) }
    }
  }

  return {
    /** The `gate` option of `@cluster/kv-server`. */
    gate,
    /** Keeps the quota up to date with the store's keys, until the signal aborts. Run it beside the store. */
    async trackUsage(kv: Kv, signal: AbortSignal): Promise<void> {
      allowManyListeners(signal)
      const track = async (directory: string): Promise<void> => {
        for await (const update of follow(kv, directory, { signal, clock })) {
          if (update.kind !== 'view') continue
          for (const key of update.changedKeys) quota.observe(key, update.entries.get(key)?.value)
        }
      }
      await Promise.all(quota.directories.map(track))
    },
  }
}

/** Parses flannel's lease as its readers do: the JSON may repeat the address field, or vary its case. */
const parseLease = (value: ByteString): LeaseAttributes | undefined => parseLeaseAttributes(decodeUtf8ByteString(value))

function createLeaseRules(
  { machine, addresses }: { readonly machine: string; readonly addresses: readonly string[] },
  overlay: ByteString,
  { valueAt, memberUrls }: StoreReader,
): AgentAuthContext['leases'] {
  const ownAddressIn = (value: ByteString): string | undefined => {
    const lease = parseLease(value)
    return lease && addresses.find((address) => address === formatIp4(lease.publicIp))
  }
  return {
    hasOwnAddress: (value) => ownAddressIn(value) !== undefined,
    isOwn(value) {
      const owner = readLeaseOwner(decodeUtf8ByteString(value))
      if (owner !== undefined) return owner === machine
      // Only members and operators write leases without an owner. At an agent's address, it is reserved for the agent.
      const address = ownAddressIn(value)
      return address !== undefined && !memberUrls().some((url) => url.includes(`//${address}:`))
    },
    isSubnet: (name) => isLeasableSubnetKey(name, decodeUtf8ByteString(valueAt(`${overlay}/config`) ?? '')),
  }
}
