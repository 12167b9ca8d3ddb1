/**
 * A cluster to play with, in Node or in a worker: real daemons, ready-made scenes, and controls that break things.
 * Begin with `createPlayground({ scene: 'shop' })`.
 * @packageDocumentation
 */
export { type Control, decodeScript, encodeScript, type SceneName, type Script } from './playground/controls.ts'
export type { MenuEntry, MenuName } from './playground/menus.ts'
export { type ControlResult, createPlayground, type Playground, type PlaygroundState } from './playground/playground.ts'
