/**
 * Translates our log messages to flannel's wording, for scripts that search for them (docs/rules/flannel.md §9, §3).
 * Pure.
 */
import { renderGoDuration } from '@cluster/go-text'
import type { LogFields, Logger } from '@cluster/prelude'

type Words = (fields: LogFields) => string

const words: ReadonlyMap<string, Words> = new Map<string, Words>([
  ['network configuration found', ({ backend }) => `Found network config - Backend type: ${backend}`],
  ['lease acquired', ({ subnet, publicIp }) => `Allocated lease (${subnet}) to current node (${publicIp})`],
  ['lease will be renewed', ({ inSeconds }) => `Waiting for ${goDuration(Number(inSeconds))} to renew lease`],
  ['subnet file written', ({ file }) => `Wrote subnet file to ${file}`],
  ['overlay ready', () => 'Running backend.'],
  ['stopping', () => 'shutdownHandler sent cancel signal...'],
  ['overlay stopped; routes and devices stay in the kernel', () => 'Waiting for all goroutines to exit'],
])

/** Wraps a logger so that messages that flannel also logs use flannel's wording, followed by their fields. */
export function withFlannelMessages(log: Logger, subnetFile: string): Logger {
  const at =
    (level: keyof Logger): Logger['info'] =>
    (message, fields = {}) => {
      const said = words.get(message)
      log[level](said === undefined ? message : said({ ...fields, file: subnetFile }), fields)
    }
  // flannel logs a lease renewal at info level, not at debug level.
  const debug: Logger['debug'] = (message, fields) =>
    words.has(message) ? at('info')(message, fields) : log.debug(message, fields)
  return { debug, info: at('info'), warn: at('warn'), error: at('error') }
}

/** Seconds as Go prints a duration: `22h59m59s`. */
export const goDuration = (seconds: number): string => renderGoDuration(Math.max(0, Math.floor(seconds)) * 1000)
