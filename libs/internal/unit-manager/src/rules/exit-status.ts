/** Exit statuses and signals with a special meaning to systemd. @see systemd.exec(5), "Process Exit Codes" */

/** The exit statuses that systemd uses when process setup fails before `execve`. */
export const spawnExitCodes = {
  chdir: 200,
  exec: 203,
  group: 216,
  user: 217,
  output: 209,
  stateDirectory: 238,
  credentials: 243,
} as const

/** Whether the signal is SIGHUP, SIGINT or SIGTERM. */
export const isTerminationSignal = (signal: number): boolean => signal === 1 || signal === 2 || signal === 15
