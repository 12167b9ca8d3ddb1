/** The causes of revisions and steps. */
import * as v from 'valibot'
import { fact, factUnion, type MachineNamer, unknownFactText } from './fact.ts'
import { describeInstanceFailure, instanceFailureSchema } from './failure.ts'

const flag = v.optional(v.literal(true))
const names = v.optional(v.pipe(v.array(v.string()), v.readonly()))

export const revisionCauseSchema = factUnion(
  // `secrets` got their new values together with the files.
  fact(['apply'], { isRestart: flag, isPull: flag, isRetry: flag, secrets: names }),
  // Of the groups with data that differ from revision `to`, `kept` stay as they are, and `downgraded` were named.
  fact(['rollback'], { to: v.number(), kept: names, downgraded: names }),
  fact(['secret'], { name: v.string(), others: names }),
)

/** The command that has made a revision. */
export type RevisionCause = v.InferOutput<typeof revisionCauseSchema>

/** The secrets to which a revision's command has given new values. */
export const secretsOfCause = (cause: RevisionCause): readonly string[] =>
  cause.kind === 'secret' ? [cause.name, ...(cause.others ?? [])] : cause.kind === 'apply' ? (cause.secrets ?? []) : []

/** The cause of a revision in a few words: "apply --restart", "rollback to 7". */
export function describeRevisionCause(cause: RevisionCause): string {
  switch (cause.kind) {
    case 'apply':
      return `apply${cause.isRestart ? ' --restart' : ''}${cause.isPull ? ' --pull' : ''}${cause.isRetry ? ' --retry' : ''}${cause.secrets ? ` --secret ${cause.secrets.join(', ')}` : ''}`
    case 'rollback':
      return `rollback to ${cause.to}${cause.kept === undefined ? '' : `, except ${cause.kept.join(', ')}`}`
    case 'secret':
      return `secret ${secretsOfCause(cause).join(', ')}`
    case 'unknown':
      return unknownFactText
  }
}

export const stepCauseSchema = factUnion(
  fact(['update', 'rollback', 'drift'], { revision: v.number() }),
  fact(['drain', 'reboot', 'label'], { machine: v.string() }),
  fact(['displaced'], { by: v.string() }),
  fact(['recovery'], { mode: v.string(), failure: instanceFailureSchema }),
  fact(['move', 'restore', 'restart', 'replace', 'rebalance', 'spare', 'scale-up', 'backup'], {}),
)

/**
 * Why an instance is unavailable on purpose. `drift`: its text was changed outside its application. `label`: its machine
 * has lost one. `displaced`: the `Replaces=` of another unit names it. `move`, `restore`, `restart` and `replace` are an operator's
 * requests. `spare` and `scale-up` explain a first start, which needs no step. `backup` is the pause of one.
 */
export type StepCause = v.InferOutput<typeof stepCauseSchema>

/** The cause of a step in a few words: "revision 8", "drain of m2". By default, machines are shown by ID. */
export function describeStepCause(cause: StepCause, nameOf: MachineNamer = String): string {
  switch (cause.kind) {
    case 'update':
      return `revision ${cause.revision}`
    case 'rollback':
      return `rollback to revision ${cause.revision}`
    case 'drift':
      return `differs from revision ${cause.revision}`
    case 'drain':
    case 'reboot':
      return `${cause.kind} of ${nameOf(cause.machine)}`
    case 'label':
      return `changed label of ${nameOf(cause.machine)}`
    case 'displaced':
      return `Replaces= of ${cause.by}`
    case 'recovery':
      return `Recover=${cause.mode}: ${describeInstanceFailure(cause.failure)}`
    case 'spare':
      return 'start as a spare'
    case 'unknown':
      return unknownFactText
    default:
      return cause.kind
  }
}
