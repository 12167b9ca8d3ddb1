/**
 * Runs systemd units as plain processes, where there is no systemd or you may not use it: in a container, on a laptop.
 * A supervisor process owns them, so they keep running when your program ends.
 *
 * Start with `createProcessUnitManager`; it returns a `UnitManager` of `@cluster/unit-manager`.
 * @packageDocumentation
 */

export { processFileSetsDirectory } from './file-sets.ts'
export type { HostIdentity } from './host-specifiers.ts'
export { readUnitDescription } from './process-description.ts'
export { type ProcessJournalQuery, readProcessJournal } from './process-journal.ts'
export { createProcessStreamPorts } from './process-streams.ts'
export {
  createProcessUnitManager,
  endProcessSupervisor,
  type ProcessUnitManager,
  type ProcessUnitManagerOptions,
} from './process-unit-manager.ts'
export { runSupervisorProgram } from './program.ts'
export { removeSecrets as removeProcessSecrets } from './saved-state.ts'
export { processSecretSetsDirectory } from './secret-sets.ts'
