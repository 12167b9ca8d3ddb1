/** `dump`: prints a data directory's identity, files, snapshots and every log entry. */

import { decodeLogEntry, type LoggedCommand } from '@cluster/kv-server/internal'
import type { CompareCondition } from '@cluster/kv-store'
import { isMvccCommand } from '@cluster/kv-store'
import { type ByteString, decodeUtf8ByteString } from '@cluster/prelude'
import type { LogEntry, LogInspection } from '@cluster/wal'
import { exitCode } from '../command.ts'
import { inspectDataDirectory } from '../data-directory.ts'
import { defineKvctlCommand } from '../define-command.ts'
import { reportFormatFlag } from '../flags.ts'
import { requireDirectoryArgument } from './check.ts'

/** Prints one line per item, or one JSON object. If there is damage, prints the readable part and exits with 1. */
export const dumpDataDirCommand = defineKvctlCommand({
  usage: 'DIR',
  description: 'Only reads files, so the store may be running. A write in progress looks damaged.',
  flags: { output: reportFormatFlag },
  run: async (context, { flags, args }) => {
    const directory = requireDirectoryArgument(args)
    const write = flags.output === 'json' ? writeJson : writeText
    const inspection = inspectDataDirectory(directory)
    write(inspection, (text) => context.io.stdout.write(text))
    const isDamaged = inspection.findings.some(({ severity }) => severity === 'error')
    return isDamaged ? exitCode.badArgument : exitCode.done
  },
})

type Write = (text: string) => void

function writeText(inspection: LogInspection, write: Write): void {
  const { identity, hardState, segments, snapshots, entries, findings } = inspection
  if (identity !== undefined) write(`member ${identity.memberId} of cluster ${identity.clusterId}\n`)
  const vote = hardState.votedFor === undefined ? '' : `, voted for ${hardState.votedFor}`
  write(`term ${hardState.term}${vote}, committed up to ${hardState.commit}\n`)
  for (const { path, firstIndex, usedBytes, sizeBytes, records } of segments) {
    write(`segment ${path}: from entry ${firstIndex}, ${records} records, ${usedBytes} of ${sizeBytes} bytes\n`)
  }
  for (const { path, index, term, sizeBytes, isWhole } of snapshots) {
    const state = isWhole ? '' : ', damaged'
    write(`snapshot ${path}: up to entry ${index} of term ${term}, ${sizeBytes} bytes${state}\n`)
  }
  for (const entry of entries) write(`${entryLine(entry)}\n`)
  for (const { severity, path, offset, what } of findings) write(`${severity}: ${path} at byte ${offset}: ${what}\n`)
}

function entryLine(entry: LogEntry): string {
  const place = `entry ${entry.index} term ${entry.term}`
  const meaning = decodeLogEntry(entry)
  switch (meaning.kind) {
    case 'empty':
      return `${place}: begins the term`
    case 'members':
      return `${place}: members ${JSON.stringify(meaning.change)}`
    case 'unknown':
      return `${place}: ${meaning.what}`
    case 'command': {
      const { kind, ...fields } = shown(meaning.command)
      const rest = Object.entries(fields)
        .filter(([, value]) => value !== undefined && value !== false)
        .map(([name, value]) => ` ${name}=${JSON.stringify(value)}`)
      return `${place} ${timeOf(meaning.timeMs)}: ${kind}${rest.join('')}`
    }
    default:
      return meaning satisfies never
  }
}

/** Streams the JSON, because a log may exceed the maximum length of a string. */
function writeJson({ entries, ...inspection }: LogInspection, write: Write): void {
  const head = JSON.stringify(inspection)
  write(`${head.slice(0, -1)},"entries":[`)
  let divider = ''
  for (const entry of entries) {
    const { index, term } = entry
    const meaning = decodeLogEntry(entry)
    const told =
      meaning.kind === 'command'
        ? { index, term, time: timeOf(meaning.timeMs), command: shown(meaning.command) }
        : meaning.kind === 'members'
          ? { index, term, members: meaning.change }
          : { index, term, ...meaning }
    write(`${divider}${JSON.stringify(told)}`)
    divider = ','
  }
  write(']}\n')
}

const timeOf = (timeMs: number): string =>
  Math.abs(timeMs) <= 8.64e15 ? new Date(timeMs).toISOString() : String(timeMs)

/** Makes a Raft log entry's command readable: decodes byte strings to text and omits password hashes and the key for tokens. */
function shown(command: LoggedCommand): Readonly<Record<string, unknown>> {
  if (isMvccCommand(command)) return JSON.parse(JSON.stringify(command, shownV3Field))
  const hasSecret = 'path' in command && /^\/(?:2\/users\/|3\/auth$)/.test(command.path)
  const value = (bytes: ByteString): string => (hasSecret ? '[secret]' : decodeUtf8ByteString(bytes))
  return {
    ...command,
    ...('path' in command ? { path: decodeUtf8ByteString(command.path) } : {}),
    ...('value' in command ? { value: value(command.value) } : {}),
    ...('compare' in command ? { compare: comparison(command.compare, value) } : {}),
  }
}

/** Shows keys and values as text, and lease IDs in hex. Fields that have their default are left out. */
function shownV3Field(_name: string, field: unknown): unknown {
  if (!field) return undefined
  if (typeof field === 'bigint') return field.toString(16)
  if (typeof field === 'string') return decodeUtf8ByteString(field)
  return field instanceof Uint8Array ? new TextDecoder().decode(field) : field
}

const comparison = ({ value, index }: CompareCondition, show: (bytes: ByteString) => string): object => ({
  value: value === undefined ? undefined : show(value),
  index: typeof index === 'bigint' ? String(index) : index,
})
