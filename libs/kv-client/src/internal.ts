/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */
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
export { canonicalKey } from './v2-api/target.ts'
