/**
 * A cluster to play with: real daemons in one process or worker, ready-made scenes, and controls that break things.
 * @packageDocumentation
 */
export { createPlayground, type Playground, type SceneName } from './playground/playground.ts'
