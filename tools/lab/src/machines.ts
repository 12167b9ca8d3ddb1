/** Real systemd machines with fleetd, for other tools. */
export { bringUpCluster, fleetSocket, waitForFleet } from './cluster.ts'
export { type Lab, takeDown } from './lab.ts'
export { labNames, storeUrl } from './names.ts'
export { silentProgress } from './progress.ts'
export { programs } from './repository.ts'
export { hostFacts, missingRequirements } from './requirements.ts'
export { unixRequest } from './unix-http.ts'
export { until } from './until.ts'
