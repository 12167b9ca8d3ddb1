/** The plan of an `apply`, a rollback or a `scale`: a heading, and a line for each group. */

import { renderLines } from '@cluster/cli'
import type { ApplicationPlan } from '@cluster/fleet-api'
import { formatBytes, joinTruncated, machineLabel, type PreviewedPlan, pluralize } from '@cluster/fleet-ops/internal'
import { escapeControlCharacters } from '@cluster/prelude'
import { groupOf, imageDirectoryOf, isBackupUnit, isInstanceAffected } from '@cluster/rollout'
import type { TextStyle } from '../print/text-style.ts'

type Group = ApplicationPlan['groups'][number]
type Instance = Group['instances'][number]

export function renderPlan(plan: ApplicationPlan, style: TextStyle): string {
  const { application, basedOn, revision } = plan
  const heading =
    revision === basedOn
      ? `revision ${revision} has this content already`
      : basedOn === 0
        ? 'new application'
        : `revision ${basedOn} -> ${revision}`
  return `${style.paint.bold(`${application}: ${heading}`)}\n${renderGroups(plan, style)}${renderPause(plan)}${renderUploads(plan)}${renderKeptSecrets(plan)}${renderVersionRaise(plan)}`
}

/** Above this number of new files, those of a directory are counted and not named. */
const namedFilesMax = 20

/** What the plan was made from, and what others can reach once it is applied. */
export function renderExposure({ inputs, publishedPorts = [], newlyReadable }: PreviewedPlan): string {
  const topOf = (path: string): string =>
    (newlyReadable?.length ?? 0) > namedFilesMax ? path.replace(/\/.*/s, '/') : path
  const files = Array.from(Map.groupBy(newlyReadable ?? [], topOf), ([top, [first, ...others]]) =>
    others.length === 0 ? first : `${top} (${others.length + 1} files)`,
  )
  const lines = [
    ...(inputs === undefined ? [] : [`Read: ${inputs.join(', ')}`]),
    ...publishedPorts.map(({ service, port, at }) => `Published: ${port} of ${service} (${at.path}:${at.line})`),
    ...(files.length === 0
      ? []
      : [`From now on, every user and machine of the cluster can read these files: ${files.join(', ')}`]),
  ]
  return renderLines(lines.map(escapeControlCharacters))
}

function renderPause({ application, basedOn, revision, isPaused }: ApplicationPlan): string {
  if (!isPaused) return ''
  const next =
    revision === basedOn ? `to continue: fleetctl promote ${application}/` : `revision ${revision} replaces it`
  return `Revision ${basedOn} is paused after its canary; ${next}\n`
}

function renderUploads({ uploads }: ApplicationPlan): string {
  if (uploads === undefined) return ''
  const sizeBytes = uploads.reduce((sum, upload) => sum + upload.sizeBytes, 0)
  const paths = joinTruncated([...new Set(uploads.map(({ path }) => imageDirectoryOf(path) ?? path))], 3)
  return `To upload: ${formatBytes(sizeBytes)} (${escapeControlCharacters(paths)})\n`
}

function renderKeptSecrets({ keptSecrets }: ApplicationPlan): string {
  if (keptSecrets === undefined) return ''
  return renderLines([
    `Secrets are not rolled back. These have changed since, and keep their present value: ${escapeControlCharacters(keptSecrets.join(', '))}`,
    '  to restore their earlier values, use "fleetctl secret set"; for a Compose project, restore its .env and env files, and apply the project',
  ])
}

function renderVersionRaise({ versionRaise }: ApplicationPlan): string {
  if (versionRaise === undefined) return ''
  const features = escapeControlCharacters(versionRaise.features.map(({ title }) => title).join(', '))
  return `This raises the cluster version to ${versionRaise.to}, for ${features}. No machine can go back to an older release afterwards.\n`
}

/** `+` added, `-` removed, `~` changed, `=` unchanged. */
export function renderGroups(plan: ApplicationPlan, style: TextStyle): string {
  const { paint } = style
  // The note beside the unit with `Backup=` stands for the timer and the service that `apply` adds.
  const groups = plan.groups.filter((group) => !isBackupUnit(group.name) || ['-', '~'].includes(markOf(group)))
  const width = Math.max(...groups.map(({ name }) => name.length))
  const colours = { '+': paint.good, '-': paint.bad, '~': paint.bold, '=': paint.dim }
  const removed = new Set(
    groups.flatMap(({ instances }) => instances.flatMap(({ unit, change }) => (change === 'remove' ? unit : []))),
  )
  const images = Map.groupBy(plan.images ?? [], ({ group }) => group)
  const lines = groups.flatMap((group) => {
    const [first = 'unchanged', ...more] = [
      ...actionsOf(group),
      ...(images.get(group.name) ?? []).flatMap(imageNoteOf),
      ...notesOf(group, removed, style),
      ...hostPathNotes(group, style),
    ].map(escapeControlCharacters)
    const mark = markOf(group)
    return [
      `  ${colours[mark](`${mark} ${group.name.padEnd(width)}`)}  ${first}`,
      ...more.map((line) => `${' '.repeat(width + 6)}${line}`),
    ]
  })
  return renderLines(lines)
}

function markOf({ instances, source }: Group): '+' | '-' | '~' | '=' {
  if (source === undefined) return '-'
  if (!instances.some(isInstanceAffected)) return '='
  return instances.every(({ change }) => change === 'add') ? '+' : '~'
}

function actionsOf(group: Group): readonly string[] {
  const { name, instances, isGlobal } = group
  const causes = [...new Set(instances.flatMap(({ restartsWith }) => restartsWith ?? []).map(groupOf))]
  const line = (action: string, has: (instance: Instance) => boolean | undefined): readonly string[] => {
    const units = instances.filter(has).map(({ unit }) => unit)
    if (units.length === 0) return []
    if (units[0] === name) return [action]
    const subject = units.length === instances.length ? pluralize(units.length, 'instance') : joinTruncated(units, 4)
    return [`${subject}: ${action}`]
  }
  return [
    ...line(isGlobal ? 'add, on every machine that fits' : 'add', ({ change }) => change === 'add'),
    ...line('take over (it was started by hand)', ({ isTakenOver }) => isTakenOver),
    ...line('changed by hand', ({ isEdited }) => isEdited),
    ...line('stopped by hand: start again', ({ isStopped }) => isStopped),
    ...line(`restart${paceOf(group)}`, ({ change, restartsWith }) => change === 'restart' && !restartsWith),
    ...line(`restart with ${joinTruncated(causes, 3)}`, ({ restartsWith }) => restartsWith !== undefined),
    ...line(`reload${paceOf(group)}`, ({ change }) => change === 'reload'),
    ...line('new version, used at its next start', ({ change }) => change === 'load'),
    ...line('new settings, no restart', ({ change }) => change === 'settings'),
    ...line('start', ({ targetState }) => targetState === 'launched'),
    ...line('load, but do not start', ({ targetState }) => targetState === 'loaded'),
    ...line(
      group.scaled?.count === 0 ? 'remove' : 'remove, after the remaining units are ready',
      ({ change }) => change === 'remove',
    ),
    ...(instances.some(isInstanceAffected) ? [] : ['unchanged']),
  ]
}

function paceOf({ instances, isGlobal, maxUnavailable, spare, canary }: Group): string {
  const isSingle = instances.length === 1 && !isGlobal
  const count = maxUnavailable === '1' || maxUnavailable === '0' ? 'one' : maxUnavailable
  const noRoom =
    maxUnavailable === '0'
      ? 'waits: no machine can run a spare instance, and MaxUnavailable=0'
      : 'without a spare instance (no machine can run one)'
  // With several spares, the steps grow beyond the budget.
  const mayGrow = spare === 'first' && instances.length > 2
  const pace = mayGrow ? 'in steps' : count && `${count}${isGlobal && count === 'one' ? ' machine' : ''} at a time`
  return [
    isSingle ? undefined : pace,
    spare && (spare === 'first' ? 'a spare instance first' : noRoom),
    canary && `pause after ${canary} until "promote"`,
  ]
    .map((part) => (part ? `, ${part}` : ''))
    .join('')
}

function imageNoteOf({ image, before, digest, resolve, problem }: NonNullable<ApplicationPlan['images']>[number]) {
  const short = (whole: string): string => whole.slice(0, 'sha256:'.length + 12)
  if (problem !== undefined)
    return `image ${image} ${before === undefined ? 'gets no digest' : 'keeps its digest'}, because ${problem}`
  if (digest !== undefined)
    return digest === before ? [] : `image ${image}: ${before ? `${short(before)} -> ` : ''}${short(digest)}`
  return resolve === undefined
    ? `image ${image} has no digest, so machines may run different versions; "apply --pull" pins the image to a digest`
    : []
}

function notesOf(
  { instances, data, backup, secrets = [], scaled, replicas, interrupts, others, jobs, source, rollback }: Group,
  removed: ReadonlySet<string>,
  { machines }: TextStyle,
): readonly string[] {
  const homes = (list: readonly Instance[]): string => {
    const labels = list.flatMap(({ home }) => (home === undefined ? [] : machineLabel(home, machines)))
    return joinTruncated([...new Set(labels)], 4)
  }
  const staying = homes(instances.filter(({ change }) => change !== 'remove'))
  const left = homes(instances.filter(({ change }) => change === 'remove'))
  const sticky = staying === '' ? 'sticky: stays on the machine where it first starts' : `sticky on ${staying}`
  const predecessors = [...new Set(instances.flatMap(({ dataOf }) => dataOf ?? []))]
  const order = predecessors.some((unit) => removed.has(unit)) ? ', which stops first' : ''
  const countBefore = instances.filter(({ change }) => change !== 'add').length
  const from = countBefore === scaled?.count ? '' : `from ${countBefore} `
  const leaves = instances.flatMap((instance) => instance.leaves ?? [])
  const unused = joinTruncated([...new Set(leaves.flatMap((each) => each.data))], 3)
  const unusedOn = joinTruncated([...new Set(leaves.map(({ machine }) => machineLabel(machine, machines)))], 4)
  return [
    ...secrets.map(
      ({ name, before, after }) => `secret ${name}: version ${before === undefined ? '' : `${before} -> `}${after}`,
    ),
    data && (data.length === 0 ? sticky : `${sticky} (${joinTruncated(data, 3)})`),
    backup &&
      `backed up (${backup.schedule}), with any units that are tied to it; the units ${backup.mode === 'stop' ? 'pause for a moment each time' : 'keep running'}`,
    backup?.excluded && `the backup leaves out ${backup.excluded.join(', ')}`,
    rollback === 'kept' &&
      'not rolled back: it has data, or it uses the same build or mount as a unit with data (see --downgrade)',
    rollback === 'downgraded' && 'DOWNGRADE: the earlier version starts on data that the later version has written',
    predecessors.length > 0 && `uses the data of ${joinTruncated(predecessors, 4)}${order}`,
    unused !== '' && `no longer uses ${unused}, which stays on ${unusedOn}; nothing is copied`,
    left !== '' && `${source === undefined ? 'its' : 'their'} data stays on ${left}`,
    scaled?.isReset === false &&
      `scaled ${from}to ${scaled.count}; this overrides Replicas=${replicas} until you change that line`,
    scaled?.isReset && `was scaled to ${scaled.count}; Replicas= has changed, so its value applies again`,
    interrupts && `also restarts, outside the application: ${joinTruncated(interrupts, 4)}`,
    jobs &&
      `${jobs.areEnded ? 'interrupts' : 'waits for'} the running job ${joinTruncated(jobs.units, 4)}${jobs.areEnded ? '' : '; --force ends it'}`,
    others && `left alone (started by hand): ${joinTruncated(others, 4)}`,
  ].filter((note) => typeof note === 'string')
}

function hostPathNotes({ hostPaths = [], isGlobal }: Group, { machines }: TextStyle): readonly string[] {
  const labels = (ids: readonly string[]) =>
    joinTruncated(
      ids.map((id) => machineLabel(id, machines)),
      4,
    )
  const unknown = [...new Set(hostPaths.flatMap(({ unknownOn }) => unknownOn))]
  const notes = hostPaths.map(({ path, foundOn, createdOn }) => {
    if (createdOn.length === 0) return `${path} exists on ${labels(foundOn)}`
    const where =
      createdOn.length === 1 || isGlobal
        ? labels(createdOn)
        : `the machine that will run the unit (${labels(createdOn)})`
    return `${path} is created, empty, on ${where}${foundOn.length === 0 ? '' : `; it exists on ${labels(foundOn)}`}`
  })
  if (unknown.length === 0) return notes
  return [
    ...notes,
    `${labels(unknown)} could not be checked for these paths; if the data is on one of those machines, pin the unit to that machine with MachineID=`,
  ]
}
