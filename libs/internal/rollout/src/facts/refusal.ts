/** Why a command about an application is refused, as far as its revisions and the cluster's units tell. */
import * as v from 'valibot'
import { fact, type Stored } from './fact.ts'
import { describeInstanceFailure, instanceFailureSchema } from './failure.ts'

const [text, count] = [v.string(), v.number()]
const names = v.array(text)

export const refusalFacts = [
  fact(['empty', 'destroying'], { application: text }),
  // `groups` are the first of those that the application has.
  fact(['other-directory'], { application: text, groups: names }),
  // `mayPull`: the content has image digests, and `--pull` was not given.
  fact(['failed-before'], {
    revision: count,
    failure: v.optional(v.object({ unit: text, reason: instanceFailureSchema })),
    mayPull: v.boolean(),
  }),
  // Without `revision`, the command has named none, and no earlier one has succeeded.
  fact(['no-revision'], { application: text, revision: v.optional(count) }),
  fact(['unknown-group', 'not-scalable'], { application: text, group: text }),
  // `downgrade` is the value of `--downgrade` that would be accepted. `kept` are the groups with data, if only they differ.
  fact(['needs-downgrade'], {
    application: text,
    revision: count,
    downgrade: names,
    takeovers: v.array(v.object({ group: text, writer: text })),
    kept: names,
  }),
  fact(['needs-prune'], { units: names }),
  fact(['not-paused'], { application: text, state: text }),
  fact(['unused-secret'], { secret: text }),
  // `group` is absent if `Backup=` needs the secret.
  fact(['missing-secret'], { application: text, secret: text, group: v.optional(text) }),
  fact(['foreign-unit'], { group: text, owner: text }),
  fact(['name-taken'], { group: text, holder: text, name: text }),
  // `holder`, a group of the application `owner`, has the domain.
  fact(['domain-taken'], { domain: text, holder: text, owner: text }),
  // `user` needs the podman network, the volume or the data of `unit`. `owner` is the application of `user`.
  fact(['resource-in-use'], { unit: text, user: text, owner: v.optional(text) }),
] as const

/** The position in the user's files that has caused a refusal. */
export type RefusalPlace = {
  /** The user's file, relative to the application's directory. */
  readonly source?: string | undefined
  /** The line of that file that is responsible, as `Key=value`. */
  readonly line?: string | undefined
}

/** Why a command is refused. Programs read `kind` and the fields; `describeRefusal` gives the sentences. */
export type Refusal = Stored<(typeof refusalFacts)[number]> & RefusalPlace

/** The sentences of a refusal: what is wrong, further details, and what to do. */
export type RefusalText = {
  readonly text: string
  readonly reasons?: readonly string[] | undefined
  readonly hint: string
}

/** The sentences of a refusal. Their remedies are commands and flags of fleetctl. */
export function describeRefusal(refusal: Refusal): RefusalText {
  switch (refusal.kind) {
    case 'empty':
      return { text: 'there is no unit file', hint: `to remove all units: fleetctl destroy ${refusal.application}/` }
    case 'destroying':
      return { text: `${refusal.application} is being destroyed`, hint: 'apply it again first' }
    case 'other-directory': {
      const { application, groups } = refusal
      return {
        text: `the application ${application} has none of these units: it has ${groups.join(', ')}`,
        hint: `to replace its units, add --name ${application} --prune; for a second application, add --name with another name`,
      }
    }
    case 'failed-before': {
      const { revision, failure, mayPull } = refusal
      const reason = failure === undefined ? '' : `: ${failure.unit}: ${describeInstanceFailure(failure.reason)}`
      return {
        text: `the same files have already failed as revision ${revision}${reason}`,
        hint: `change the files, or add --retry to try again${mayPull ? '; --pull takes an image that was pushed since' : ''}`,
      }
    }
    case 'no-revision': {
      const { application, revision } = refusal
      return {
        text: `${application} has no ${revision === undefined ? 'earlier successful revision' : `revision ${revision}`}`,
        hint: `choose a revision for --to from this list: fleetctl history ${application}/`,
      }
    }
    case 'unknown-group':
      return {
        text: `${refusal.group} is not a unit or template of ${refusal.application}`,
        hint: `see its units: fleetctl status ${refusal.application}/`,
      }
    case 'not-scalable':
      return {
        text: `${refusal.group} of ${refusal.application} has no Replicas=`,
        hint: 'only a template with Replicas= in [X-Fleet] can be scaled: add that line, and apply it',
      }
    case 'needs-downgrade': {
      const { application, revision, downgrade, takeovers, kept } = refusal
      const starts = takeovers.map(({ group, writer }) => `${group} on the data of a later ${writer}`)
      return {
        text:
          starts.length > 0
            ? `revision ${revision} would start ${starts.join(', and ')}`
            : `revision ${revision} differs only in units with data, or with the same build or mount: ${kept.join(', ')}`,
        hint: `if the earlier version can read the data: ${downgradeCommand(application, revision, downgrade)}`,
      }
    }
    case 'needs-prune':
      return { text: `this would remove ${refusal.units.join(', ')}`, hint: 'add --prune to do that' }
    case 'not-paused':
      return {
        text: `${refusal.application} is not paused for a canary: its state is ${refusal.state}`,
        hint: `see: fleetctl status ${refusal.application}/`,
      }
    case 'unused-secret':
      return {
        text: `no unit uses the secret ${refusal.secret}`,
        hint: `correct the name, or add Secret=${refusal.secret} to [X-Fleet] of the unit that needs it`,
      }
    case 'missing-secret': {
      const { application, secret, group } = refusal
      const lines = "its lines are RESTIC_REPOSITORY=…, RESTIC_PASSWORD=…, and the keys of the repository's provider"
      return {
        text: `${group ?? 'Backup='} needs the secret ${secret}, which ${application} does not have`,
        reasons: group === undefined ? [lines] : undefined,
        hint: `set it first: fleetctl secret set ${application}/${secret} < FILE`,
      }
    }
    case 'foreign-unit': {
      const { group, owner } = refusal
      return {
        text: `${group} belongs to the application ${owner}`,
        hint: `rename the file, or remove the unit from ${owner} first; to update ${owner} itself, add --name ${owner}`,
      }
    }
    case 'name-taken':
      return {
        text: `${refusal.group} and ${refusal.holder} both have Port=, and would have the same DNS name "${refusal.name}"`,
        hint: `rename the file of ${refusal.group}, or remove Port= from one of them`,
      }
    case 'domain-taken':
      return {
        text: `${refusal.domain} is the domain of ${refusal.holder}, in the application ${refusal.owner}`,
        hint: `choose another domain, or first remove this domain from ${refusal.holder}`,
      }
    case 'resource-in-use': {
      const { unit, user, owner } = refusal
      return {
        text: `${unit} cannot be removed: ${user} uses it`,
        hint:
          owner === undefined
            ? `remove the reference to ${unit} from the file of ${user} first, or: fleetctl destroy ${user}`
            : `it can be removed when the application ${owner} no longer uses it`,
      }
    }
  }
}

/** The command that rolls an application back together with these groups, which have data. */
export const downgradeCommand = (application: string, to: number, groups: readonly string[]): string =>
  `fleetctl rollback --to ${to} --downgrade ${[...new Set(groups)].join()} ${application}/`
