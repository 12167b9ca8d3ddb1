/** A lab of systemd machines, for other tools of this repository. */
export { bringUpCluster, fleetSocket, waitForFleet } from './cluster.ts'
export { type Lab, takeDown } from './lab.ts'
export { bringUpLocal, fleetctlEnvironment, makeLocalFolder, takeDownLocal } from './local-cluster.ts'
export { monotonicMs } from './machine.ts'
export { labNames } from './names.ts'
export { programs } from './repository.ts'
export { activeAfterMs, waitForUnitMachine } from './unit-on-machine.ts'
export { unixRequest } from './unix-http.ts'
