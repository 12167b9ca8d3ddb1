/** All methods of etcd's v3 API in one table. */
import { authMethods } from './auth.ts'
import { clusterMethods } from './cluster.ts'
import { concurrencyMethods } from './concurrency.ts'
import { kvMethods } from './kv.ts'
import { leaseMethods } from './lease.ts'
import { maintenanceMethods } from './maintenance.ts'
import { watchMethods } from './watch.ts'

/** The type of `etcdMethods`. */
export type EtcdMethods = typeof kvMethods &
  typeof watchMethods &
  typeof leaseMethods &
  typeof clusterMethods &
  typeof maintenanceMethods &
  typeof authMethods &
  typeof concurrencyMethods

/**
 * The methods of etcd 3.5, each with its `path` and the codecs `request` and `response`. Field names are in camelCase.
 * IDs are `bigint`, keys and values are bytes, and enums are their names (or a number, if the value has no name).
 */
export const etcdMethods: EtcdMethods = {
  ...kvMethods,
  ...watchMethods,
  ...leaseMethods,
  ...clusterMethods,
  ...maintenanceMethods,
  ...authMethods,
  ...concurrencyMethods,
}

/** The name of a method: `range`, `leaseGrant`, `memberList`. */
export type EtcdMethodName = keyof EtcdMethods

/** A method's request as a server receives it, with every field present. */
export type EtcdRequest<Name extends EtcdMethodName> = ReturnType<EtcdMethods[Name]['request']['decode']>
/** A method's request as a client writes it: every field is optional. */
export type EtcdRequestInit<Name extends EtcdMethodName> = Parameters<EtcdMethods[Name]['request']['encode']>[0]
/** A method's response as a client receives it, with every field present. */
export type EtcdResponse<Name extends EtcdMethodName> = ReturnType<EtcdMethods[Name]['response']['decode']>
/** A method's response as a server writes it: every field is optional. */
export type EtcdResponseInit<Name extends EtcdMethodName> = Parameters<EtcdMethods[Name]['response']['encode']>[0]
