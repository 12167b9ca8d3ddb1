/** Turns off Node's warning about more than ten listeners, for signals that many tasks share. Browsers have no such limit. */
export function allowManyListeners(...signals: AbortSignal[]): void {
  globalThis.process?.getBuiltinModule('node:events').setMaxListeners(0, ...signals)
}
