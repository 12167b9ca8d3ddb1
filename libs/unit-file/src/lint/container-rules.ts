/** Lint rules for units that run containers: UF121 to UF124. */
import { baseName } from '../names/path-text.ts'
import { type ContainerRun, containerRuns, isContainerClient, runOption } from '../values/container-run.ts'
import type { RuleFinding } from './finding.ts'
import { type LintedAssignment, type LintedUnit, settingOf } from './linted-unit.ts'
import { fix, insertBelow } from './place.ts'
import { placedCommands, wordRange } from './placed-words.ts'
import type { LintRule } from './rule.ts'

const commandsOf = ({ assignments }: LintedUnit): readonly LintedAssignment[] =>
  assignments.filter(({ option, value }) => option.type === 'command' && value !== '')

/** systemd's default start timeout of 90 seconds also applies to pulling the image. */
function* pullsWithLimit(unit: LintedUnit): Iterable<RuleFinding> {
  if (settingOf(unit, 'Service', 'Type') === 'oneshot') return
  if (['TimeoutStartSec', 'TimeoutSec'].some((key) => settingOf(unit, 'Service', key) !== undefined)) return
  for (const { block, path } of commandsOf(unit)) {
    const pull = placedCommands(block).find(
      ({ program, args }) => isContainerClient(program) && args[0]?.word === 'pull',
    )
    if (pull === undefined) continue
    yield {
      id: 'UF121',
      path,
      range: wordRange(pull.first),
      message: 'the start ends after 90 seconds, and a large image takes longer',
      remedy: 'add TimeoutStartSec=0',
      fix: fix('add TimeoutStartSec=0', insertBelow(block, 'TimeoutStartSec=0')),
    }
    return
  }
}

type PlacedRun = { readonly run: ContainerRun; readonly assignment: LintedAssignment }

const runsOf = (unit: LintedUnit): readonly PlacedRun[] =>
  commandsOf(unit).flatMap((assignment) => containerRuns(assignment.value).map((run) => ({ run, assignment })))

/** The name of an exited container stays in use unless the unit has `--rm` or a command that removes it. */
function* takenNames(unit: LintedUnit): Iterable<RuleFinding> {
  for (const { run, assignment } of runsOf(unit)) {
    const name = runOption(run, 'name')
    const isFreed = ['rm', 'replace'].some((option) => run.options.some((word) => word.replace(/^--?/, '') === option))
    if (name === undefined || isFreed || commandsOf(unit).some(({ value }) => removes(value, name))) continue
    const client = baseName(run.client)
    const [first] = placedCommands(assignment.block)
    if (first === undefined) continue
    yield {
      id: 'UF122',
      path: assignment.path,
      range: wordRange(first.first),
      message: `nothing removes the container ${name} when it has ended: its name is taken, and the next start fails`,
      remedy: `add --rm, and ExecStartPre=-${run.client} rm -f ${name} for what a crash of ${client} leaves`,
    }
  }
}

const removes = (value: string, name: string): boolean => / rm\s/.test(value) && value.includes(name)

/**
 * `--link` adds an /etc/hosts entry with a local bridge address, so it works only if both containers are on one
 * machine.
 */
function* linksWithoutPeer(unit: LintedUnit): Iterable<RuleFinding> {
  if (unit.main?.source.blocks.some((block) => block.kind === 'assignment' && /MachineOf$/.test(block.key)) !== false)
    return
  for (const { run, assignment } of runsOf(unit)) {
    const link = runOption(run, 'link')?.split(':')[0]
    const [first] = placedCommands(assignment.block)
    if (link === undefined || first === undefined) continue
    yield {
      id: 'UF123',
      path: assignment.path,
      range: wordRange(first.first),
      message: `--link finds ${link} only on the machine that this unit runs on, and nothing keeps them together`,
      remedy: `add MachineOf= with the unit that runs ${link} to [X-Fleet]`,
    }
  }
}

/** docker restarts a container with `--restart` at boot, before fleetd can tell that its unit has moved. */
function* restartsByEngine(unit: LintedUnit): Iterable<RuleFinding> {
  for (const { run, assignment } of runsOf(unit)) {
    const [first] = placedCommands(assignment.block)
    if ((runOption(run, 'restart') ?? 'no') === 'no' || first === undefined) continue
    yield {
      id: 'UF124',
      path: assignment.path,
      range: wordRange(first.first),
      message: '--restart brings the container back after a power cut, while its unit may run on another machine',
      remedy: 'remove --restart, and add Restart=always to [Service]',
    }
  }
}

/** The lint rules for units that run containers. */
export const containerRules: readonly LintRule[] = [
  { kind: 'unit', ids: ['UF121'], check: pullsWithLimit },
  { kind: 'unit', ids: ['UF122'], check: takenNames },
  { kind: 'unit', ids: ['UF123'], check: linksWithoutPeer },
  { kind: 'unit', ids: ['UF124'], check: restartsByEngine },
]
