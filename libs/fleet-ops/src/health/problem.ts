/** The problems that `fleetctl status` and fleetd's metrics report. */
import type {
  ApplicationStatus,
  BrokenTunnel,
  FleetReboot,
  FleetStoreMember,
  JobResult,
  Leftover,
  MachineFault,
  MemoryPressure,
  UnitFailureReason,
  UnitStatusKind,
} from '@cluster/fleet-api'
import type { ReachedLimit } from '@cluster/scheduler/internal'
import type { BackupFailure } from '../data/backups.ts'
import type { EnginePause } from './engine-pause-text.ts'
import { describeRemedy, type Remedy, withReversibleFirstStep } from './remedy.ts'

/** The kinds of problems, most urgent first. Each has a scenario in apps/fleetctl/test/remedies.test.ts. */
export const problemKinds = [
  'second-cluster',
  'store-quorum',
  'store-unknown',
  'store',
  'store-tolerance',
  'unreachable',
  'unanswered',
  'duplicate-id',
  'reboot',
  'not-serving',
  'away',
  'address',
  'address-mismatch',
  'certificate',
  'authority',
  'engine',
  'brake',
  'backup',
  'secrets',
  'stale',
  'machine',
  'application',
  'unreadable',
  'restore',
  'data',
  'job',
  'failed',
  'restarting',
  'not-ready',
  'stopped',
  'stray',
  'outdated',
  'not-loaded',
  'starting',
  'waiting',
  'data-backup',
] as const

/** The kind of a `ClusterProblem`. It sets the urgency and the metric, and covers several codes. */
export type ProblemKind = (typeof problemKinds)[number]

/** `about` is the name of a unit, an application or a secret, or the ID of a machine or a store member. */
type About<Code, Fields = unknown> = Readonly<{ code: Code; about: string } & Fields>
type General<Code, Fields = unknown> = Readonly<{ code: Code; about?: undefined } & Fields>
type AboutMember<Code, Fields = unknown> = About<Code, { name: string; url: string } & Fields>

export type StoreFinding =
  | General<'quorum-unknown', { working: number; voters: number; isStalled: boolean; isExternal: boolean }>
  | General<'no-quorum' | 'no-tolerance', { working: number; voters: number; isStalled: boolean }>
  | AboutMember<'member-not-started' | 'member-learner'>
  | AboutMember<
      'member-silent',
      { reports: readonly string[]; silence: FleetStoreMember['silence']; isExternal: boolean }
    >
  | AboutMember<'member-stalled', { stall: 'log' | 'no-leader' }>
  | AboutMember<'member-report', { detail: string }>
  | General<'local-store-down' | 'brake', { detail: string }>
  | General<'store-restored', { atMs: number }>
  | General<'unanswered', { subject: string; error: string }>
  | General<'engines-paused', { pause: EnginePause }>
  | General<'no-leader' | 'secret-key-lost'>
  | About<'secret-unreadable'>

export type MachineFinding =
  | About<'lost' | 'shut-down', { isCertified: boolean }>
  | About<'not-serving', { silence: FleetStoreMember['silence'] }>
  | About<'members-unreached', { members: readonly string[]; ports: readonly number[]; reached: readonly string[] }>
  | About<'awaited' | 'revoked' | 'cordoned' | 'shutting-down'>
  | About<'draining', { isDrained: boolean }>
  | About<
      'overcommitted',
      { excesses: readonly { resource: string; allocated: number; capacity: number }[]; isOnlyMachine: boolean }
    >
  | About<'over-limit', { unit: string; reached: ReachedLimit }>
  | About<'no-address' | 'overlay-needs-ipv4'>
  | About<'address-lost', { address: string | undefined }>
  | About<'address-mismatch', { reportedIp: string; primaryIp: string; isPlausible: boolean; isAgent: boolean }>
  | About<'too-old', { isAgent: boolean }>
  | About<'host-name-taken', { hostName: string | undefined }>
  | About<'stale' | 'no-name-server', { units: readonly string[] }>
  | About<'cannot-run-units', { fault: MachineFault; units: readonly string[] }>
  | About<'overlay-unreachable', { tunnel: BrokenTunnel }>
  | About<'forwarding-blocked', { chain: string }>
  | About<'memory-pressure', MemoryPressure>
  | About<'leftover', Leftover>
  | About<'duplicate-id', { holderIp: string | undefined; otherIp: string }>
  | About<'reboot-failed', { detail: string }>
  | About<'reboot-overdue', Pick<FleetReboot, 'state' | 'waitsFor'>>

export type CertificateFinding =
  | About<'revocations-unconfirmed' | 'ca-key-missing'>
  | About<'certificate-not-renewed' | 'certificate-expiring' | 'certificate-expired', { notAfter: string }>
  | About<'rotation-waits', { isUp: boolean }>
  | General<'ca-exposed'>
  | General<'ca-expiring', { notAfter: string }>
  | About<'backup', { at: string | undefined; error: string | undefined }>

export type ApplicationFinding = About<
  'halted' | 'rolled-back' | 'failed-later' | 'stuck' | 'file-lost' | 'few-copies' | 'no-edge',
  {
    application: ApplicationStatus
    /** The problems of the units whose failure has ended the update. They are not listed a second time. */
    unitProblems?: readonly (UnitFinding & ProblemText)[]
  }
>

export type UnitFinding = About<
  Extract<UnitStatusKind, ProblemKind | 'stopping' | 'pulling'> | 'fetching' | 'unplaced',
  { machineId: string | undefined; isGlobal: boolean | undefined; reason?: UnitFailureReason | undefined }
>

/** The last run of a oneshot has not succeeded. `isRunning`: the next one has begun. */
export type JobFinding = About<'interrupted' | 'run-failed', { run: JobResult; isRunning: boolean }>

/** What a check has found: a `code` with its fields. */
export type Finding =
  | StoreFinding
  | MachineFinding
  | CertificateFinding
  | ApplicationFinding
  | UnitFinding
  | JobFinding
  | About<'backup-failed' | 'restore-failed' | 'verification-failed', { failure: BackupFailure | undefined }>
  | About<'member-stale', { url: string }>
  | General<
      'second-cluster',
      { addresses: readonly string[]; cause: 'restore' | 'recover' | 'image'; isLater: boolean }
    >
  | About<'backup-late' | 'backup-local'>
  | About<'diverged', { formerHome: string }>
  | About<'apart-from-data', { dataOn: readonly string[] }>

/** What follows from a finding. The texts name machines by their full ID, which printers replace by a label. */
export type ProblemText = {
  readonly kind: ProblemKind
  readonly message: string
  /** The message without the name of its unit or application. */
  readonly summary?: string
  /** Details, most important first: why a unit cannot be scheduled, or why a store member is not reached. */
  readonly reasons: readonly string[]
  readonly remedy: Remedy
  /** The remedy in one line. */
  readonly next: string
}

/** Something that needs an operator's attention. The keys are part of the JSON output of `fleetctl status`. */
export type ClusterProblem = Finding & ProblemText

/** The texts of a problem. Its first advice is never irreversible, whatever `given` begins with. */
export function problemText(kind: ProblemKind, message: string, given: Remedy, ...reasons: string[]): ProblemText {
  const remedy = withReversibleFirstStep(given)
  return { kind, message, reasons, remedy, next: describeRemedy(remedy) }
}

/** The texts of a problem whose message is a subject, followed by `summary`. */
export function subjectText(kind: ProblemKind, subject: string, summary: string, remedy: Remedy, ...reasons: string[]) {
  return { ...problemText(kind, `${subject} ${summary}`, remedy, ...reasons), summary }
}
