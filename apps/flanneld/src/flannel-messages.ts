/** The original flanneld's wording of log lines, for scripts that search for them (docs/rules/flannel.md §9, §3). */
import type { LogMessageOverrides } from '@cluster/flannel'
import { renderGoDuration } from '@cluster/go-text'

/** The line that upstream flanneld logs at the start of a shutdown. */
export const upstreamShutdownMessage = 'shutdownHandler sent cancel signal...'

/** Upstream flanneld's wording of the log lines for the overlay service's events. */
export const upstreamLogMessages = (subnetFile: string): Required<LogMessageOverrides> => ({
  configFound: ({ backend }) => `Found network config - Backend type: ${backend}`,
  leaseAcquired: ({ subnet, publicIp }) => `Allocated lease (${subnet}) to current node (${publicIp})`,
  leaseRenews: ({ inSeconds }) => `Waiting for ${formatSecondsAsGoDuration(Number(inSeconds))} to renew lease`,
  subnetFileWritten: () => `Wrote subnet file to ${subnetFile}`,
  ready: () => 'Running backend.',
  stopped: () => 'Waiting for all goroutines to exit',
})

/** Seconds as Go prints a duration: `22h59m59s`. */
export const formatSecondsAsGoDuration = (seconds: number): string =>
  renderGoDuration(Math.max(0, Math.floor(seconds)) * 1000)
