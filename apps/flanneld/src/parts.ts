/** The parts of flanneld that its `npm start` uses to read the same flags and reach the same store as the daemon. */
export { isDaemonRunning, queryDaemon } from './ask-daemon.ts'
export { commandTable } from './command-table.ts'
export { buildFlanneldConfig, type FlanneldConfig } from './config.ts'
export { connectStore } from './connect-store.ts'
export { type FlanneldFlagValues, readFlags } from './flags.ts'
