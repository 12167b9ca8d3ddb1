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

/** The lowest ID of a user who is not a system user: `UID_MIN` of login.defs(5). */
const uidMin = 1000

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
  const isOwn = (uid: number): boolean => uid === 0 || uid === process.geteuid?.()
  if (usesLocalStore === true) {
    return {
      allows: (uid) => isOwn(uid) || isStoreUser(uid),
      hint: 'by default, only root, etcd, kvd and this user may run the store. Stop that process ("ss -ltnp" shows it); if it is the store, name its address as the endpoint',
    }
  }
  if (username === undefined) return undefined
  return {
    allows: (uid) => isOwn(uid) || uid < uidMin,
    hint: 'a password goes only to a server of a system user or of this user. Stop that process ("ss -ltnp" shows it); if it is the store, use https:// or unix://',
  }
}

const isStoreUser = (uid: number): boolean =>
  existsSync('/etc/passwd') && new RegExp(`^(etcd|kvd):[^:]*:${uid}:`, 'm').test(readFileSync('/etc/passwd', 'utf8'))
