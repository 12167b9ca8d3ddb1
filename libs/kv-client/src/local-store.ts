/** How a program finds the store of its own machine, and which servers on loopback addresses it trusts. */
import { existsSync, readFileSync } from 'node:fs'
import type { ServerOwnerPolicy } from '@cluster/http'

/** The package creates this directory at boot. Only root and the group `fleet` can enter it. */
export const localStoreDirectory = '/run/cluster'

/** The sockets of the local store, in order of preference: that of kvd, and that of a fleetd with `trust_dir`. */
export const localStoreSockets = {
  kvd: `${localStoreDirectory}/kvd.sock`,
  fleetd: `${localStoreDirectory}/store.sock`,
} as const

/** The `unix://` endpoint of the local store, if it has a socket that this user can reach. */
export function findLocalStoreEndpoint(): string | undefined {
  const path = Object.values(localStoreSockets).find((one) => existsSync(one))
  return path === undefined ? undefined : `unix://${path}`
}

/**
 * Decides who may run the store at an `http://` loopback address. Without a policy, any user could take the port while
 * the store restarts, and would get the password. Undefined if the endpoints were named and no password is sent.
 */
export function chooseServerOwnerPolicy({
  usesLocalStore,
  username,
}: {
  readonly usesLocalStore?: boolean | undefined
  readonly username?: string | undefined
}): ServerOwnerPolicy | undefined {
  if (usesLocalStore !== true && username === undefined) return undefined
  const remedy = username === undefined ? 'name its address as the endpoint' : 'use https:// or unix://'
  return {
    allows: (uid) => uid === 0 || uid === process.geteuid?.() || isStoreUser(uid),
    hint: `only root, etcd, kvd and this user may run the store there. Stop that process ("ss -ltnp" shows it); if it is the store, ${remedy}`,
  }
}

const isStoreUser = (uid: number): boolean =>
  existsSync('/etc/passwd') && new RegExp(`^(etcd|kvd):[^:]*:${uid}:`, 'm').test(readFileSync('/etc/passwd', 'utf8'))
