/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */
export { processFileSetsDirectory } from './file-sets.ts'
export { readUnitDescription } from './process-description.ts'
export { createProcessStreamPorts } from './process-streams.ts'
export { removeSecrets as removeProcessSecrets } from './saved-state.ts'
export { processSecretSetsDirectory } from './secret-sets.ts'
