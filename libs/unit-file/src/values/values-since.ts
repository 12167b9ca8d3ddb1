/**
 * The systemd version that introduced a value of an older key, according to its release notes. The value parsers know
 * systemd 252, so each newer value has an equivalent there, which is parsed in its place.
 */
import type { KnownOption } from '../syntax/known-options.ts'
import { wordList } from '../syntax/words.ts'

type Row = readonly [
  version: number,
  /** Matches the key, or the type of its value. */
  keys: RegExp,
  /** Keywords that are the whole value, or a global pattern for parts of it. */
  values: string | RegExp,
  /** The closest in systemd 252, as a replacement of the match. */
  equivalent?: string,
]

const actions = /^(?:Failure|Success|StartLimit|JobTimeout)Action$/
const jobModes = /^On(?:Failure|Success)JobMode$/

const rows: readonly Row[] = [
  [232, /^ProtectSystem$/, 'strict'],
  [236, /^(?:input|output)$/, /^file:/g],
  [238, /^ProtectHome$/, 'tmpfs'],
  [240, /^Type$/, 'exec'],
  [240, /^output$/, /^append:/g],
  [240, actions, 'exit exit-force'],
  [248, /^output$/, /^truncate:/g],
  [252, /^(?:Startup)?CPUWeight$/, 'idle'],
  [253, /^Type$/, 'notify-reload', 'notify'],
  [254, actions, 'soft-reboot soft-reboot-force', 'reboot'],
  [254, jobModes, 'restart-dependencies', 'replace'],
  [254, /^system calls$/, /@sandbox\b/g, '@default'],
  [255, actions, 'kexec kexec-force halt halt-force halt-immediate', 'reboot'],
  [257, /^PrivateTmp$/, 'disconnected', 'yes'],
  [257, /^PrivateUsers$/, 'self identity', 'yes'],
  [257, /^ProtectControlGroups$/, 'private strict', 'yes'],
  [257, /^SocketProtocol$/, 'mptcp', 'sctp'],
  // `name::ro` and `name:link:ro`; in `name:ro`, "ro" is the link.
  [257, /^relative directories$/, /::ro(?!\S)|:ro(?!\S)(?<=:[^\s:]+:ro)/g, ''],
  [258, /^PrivateUsers$/, 'full', 'yes'],
  [258, /^ProtectHostname$/, 'private', 'yes'],
  [258, /^ProtectHostname$/, /^(?:yes|true|on|1|private):\S+$/g, 'yes'],
  [258, jobModes, 'lenient', 'fail'],
  // The prefix `|` runs the line in the user's shell.
  [258, /^command$/, /^([-@:+!]{0,4})\|.*/gs, '$1/bin/sh sh'],
  [260, /^PrivateUsers$/, 'managed', 'yes'],
  [260, /^CPUSchedulingPolicy$/, 'ext', 'other'],
  [262, /^NUMAPolicy$/, 'preferred-many weighted-interleave', 'interleave'],
]

/** An assignment to a key that systemd 252 knows. */
type Assignment = { readonly key: string; readonly value: string; readonly option: KnownOption }

const isAbout = ([, keys]: Row, { key, option }: Assignment): boolean =>
  // `Type=` of a mount is a string.
  option.type !== 'string' && (keys.test(key) || keys.test(option.type))

function findRow(assignment: Assignment): Row | undefined {
  const { value } = assignment
  return rows.find((row) => {
    const [, , values] = row
    if (!isAbout(row, assignment)) return false
    return typeof values === 'string' ? wordList(values).includes(value) : value.search(values) !== -1
  })
}

/** The first systemd version that understands the value; undefined if it is as old as its key. */
export const versionIntroducingValue = (assignment: Assignment): number | undefined => findRow(assignment)?.[0]

/** The value, with what that version of systemd has added since 252 replaced by its equivalent in 252. */
export function equivalentIn252(assignment: Assignment, systemdVersion: number): string {
  const { value } = assignment
  const row = systemdVersion > 252 ? findRow(assignment) : undefined
  if (row === undefined) return value
  const [since, , values, equivalent] = row
  if (equivalent === undefined || since > systemdVersion) return value
  return typeof values === 'string' ? equivalent : value.replace(values, equivalent)
}

/** The keywords that the key has gained after systemd 252, up to that version. */
export const keywordsNewerThan252 = (assignment: Assignment, systemdVersion: number): readonly string[] =>
  rows
    .filter((row) => row[0] > 252 && row[0] <= systemdVersion && isAbout(row, assignment))
    .flatMap(([, , values]) => (typeof values === 'string' ? wordList(values) : []))
