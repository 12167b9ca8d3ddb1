/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export { connectEtcd2 } from './connect.ts'
export type { EtcdApiVersionFile } from './connect-etcd.ts'
export type { EtcdConnectOptions } from './connect-options.ts'
export { resolveEndpoint, splitApiPrefix, withApiPrefix } from './endpoints.ts'
export { responseSizeBytesMax } from './limits.ts'
export {
  chooseServerOwnerPolicy,
  findLocalStoreEndpoint,
  localStoreDirectory,
  localStoreSockets,
} from './local-store.ts'
export { needsSecondSource } from './member-states.ts'
export { basicAuthorization } from './redirects.ts'
export { parseSavedMembers } from './saved-members.ts'
export type { V2Permissions } from './v2-api/auth.ts'
export { isV2ApiError, type V2ApiError, type V2EndpointFailure } from './v2-api/failure.ts'
export type { V2Event } from './v2-api/keys.ts'
export type { V2Member, V2Members } from './v2-api/members.ts'
export type { V2LoggedRequest } from './v2-api/requester.ts'
export { canonicalKey } from './v2-api/target.ts'
export { createV2Api, type V2Api } from './v2-api/v2-api.ts'
export type { V2Node } from './v2-response.ts'
export { connectEtcd3 } from './v3/connect.ts'
