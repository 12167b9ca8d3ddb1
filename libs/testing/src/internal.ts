/**
 * For the tests of this repository: the test cluster with all its parts, and the fakes. It runs in a browser too. This
 * entry is not published.
 * @packageDocumentation
 */

export { createTestCluster, type MachineRef, type TestCluster, type TestClusterOptions } from './cluster.ts'
export { startTestDaemon, type TestDaemon, type TestDaemonOptions } from './daemon.ts'
export { createFakeAgeCipher, fakeAgeKey } from './fakes/fake-age.ts'
export type { FakeBackups, FakeSnapshot } from './fakes/fake-backups.ts'
export type { FakeHost, FakeProcess, FakeProcessRequest } from './fakes/fake-host.ts'
export { createFakeSystemd, type FakeSystemd } from './fakes/fake-systemd.ts'
export { createLogNetwork } from './fakes/log-network.ts'
export { connectToMembers, type MemberNetwork } from './fakes/member-network.ts'
export type { MemoryLargeFiles } from './fakes/memory-large-files.ts'
export { createModelKv, type ModelKv, type ModelKvOptions } from './fakes/model-kv.ts'
export {
  createTestMachine,
  type HealthScript,
  type LogLine,
  type TestMachine,
  type TestMachineOptions,
  testMachineId,
} from './machine.ts'
export { createManualClock, type ManualClock } from './manual-clock.ts'
export { advanceUntilSettled, runEventLoopTurns } from './virtual-time.ts'
