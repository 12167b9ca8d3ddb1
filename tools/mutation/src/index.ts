/** The planted bugs that the simulator must find. */
export { dataBugs } from './bugs/data.ts'
export { operatorBugs } from './bugs/operator.ts'
export { replicationBugs } from './bugs/replication.ts'
export { rolloutBugs } from './bugs/rollout.ts'
export { type Mutation, plant } from './planted-bug.ts'
