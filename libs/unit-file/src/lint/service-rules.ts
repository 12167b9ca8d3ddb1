/** Lint rules for the consistency of a unit's settings: UF040, UF041, UF060 to UF071, UF100 to UF104. */
import { assert } from '@cluster/prelude'
import { escapePath } from '../names/escape.ts'
import { knownOption } from '../syntax/known-options.ts'
import type { AssignmentBlock } from '../syntax/source.ts'
import { evaluateUnit } from '../systemd/evaluate-unit.ts'
import { typeSectionOf } from '../systemd/read-systemd.ts'
import { parseTimeSpan, parseUnsigned } from '../values/scalars.ts'
import type { UnitRefusal } from '../values/unit-message.ts'
import type { LintId } from './catalogue.ts'
import type { LintContext, RuleFinding } from './finding.ts'
import {
  installTargetsOf,
  isOn,
  type LintedAssignment,
  type LintedUnit,
  lastOf,
  sectionRange,
  serviceTypeOf,
  settingOf,
  valuesOf,
} from './linted-unit.ts'
import { fix, insertBelow, keyRange, removeBlock, replaceValue, startOfFile, textRange, valueRange } from './place.ts'
import { placedSpecifiers } from './placed-specifiers.ts'
import type { LintRule } from './rule.ts'

/** The finding for a unit that systemd refuses to load. */
type Verdict = {
  readonly id: LintId
  /** The finding points at the last of these keys, or else at the unit's own section. */
  readonly keys: readonly string[]
  readonly message: Sentence
  readonly remedy: Sentence
}

type Sentence = string | ((unit: LintedUnit) => string)
const sentenceFor = (unit: LintedUnit, sentence: Sentence): string =>
  typeof sentence === 'string' ? sentence : sentence(unit)

const noCommand: Verdict = {
  id: 'UF040',
  keys: ['Type'],
  message: ({ name }) => `${name} has no command to start, and is refused`,
  remedy: 'add ExecStart=',
}

const contradictorySocket: Verdict = {
  id: 'UF100',
  keys: ['Accept', 'Service', 'MaxConnections'],
  message: 'the settings of the socket contradict each other, and it is refused',
  remedy: 'Accept=yes needs ListenStream= or ListenSequentialPacket=, no Service=, and MaxConnections= above 0',
}

const verdicts: Readonly<Record<UnitRefusal, Verdict>> = {
  'no-command': noCommand,
  'no-start-command': noCommand,
  'no-effect': noCommand,
  'several-start-commands': {
    id: 'UF041',
    keys: ['ExecStart'],
    message: (unit) =>
      `there are ${valuesOf(unit, 'Service', 'ExecStart').length} ExecStart= and the service is not Type=oneshot: it is refused`,
    remedy: 'write Type=oneshot, or an empty ExecStart= above the one that counts',
  },
  'oneshot-restarts': {
    id: 'UF061',
    keys: ['Restart'],
    message: (unit) => `Restart=${settingOf(unit, 'Service', 'Restart')} and Type=oneshot exclude each other`,
    remedy: 'write Restart=on-failure',
  },
  'oneshot-exit-type': {
    id: 'UF061',
    keys: ['ExitType'],
    message: 'ExitType=cgroup and Type=oneshot exclude each other',
    remedy: 'leave ExitType= out',
  },
  'no-bus-name': {
    id: 'UF060',
    keys: ['Type'],
    message: 'Type=dbus needs the name that the service takes on the bus',
    remedy: 'add BusName=',
  },
  'pam-kill-mode': {
    id: 'UF063',
    keys: ['KillMode'],
    message: 'PAMName= needs KillMode=control-group or mixed; the unit is refused',
    remedy: 'write KillMode=mixed',
  },
  'no-address': {
    id: 'UF100',
    keys: [],
    message: ({ name }) => `${name} has no address to listen on, and is refused`,
    remedy: 'add ListenStream= or another Listen…=',
  },
  'accepts-datagrams': contradictorySocket,
  'accepts-nobody': contradictorySocket,
  'accepts-for-service': contradictorySocket,
  'no-trigger': {
    id: 'UF101',
    keys: [],
    message: ({ name, type }) => `${name} ${type === 'timer' ? 'never elapses' : 'watches no path'}, and is refused`,
    remedy: ({ type }) =>
      type === 'timer'
        ? 'add OnCalendar=, OnBootSec= or another On…Sec='
        : 'add PathExists=, PathChanged= or another Path…=',
  },
  'other-path': {
    id: 'UF103',
    keys: ['Where', 'What'],
    message: (unit) =>
      `${pathKey(unit)}=${pathGiven(unit) ?? ''} is not the path that the name ${unit.name} stands for`,
    remedy: (unit) => {
      const path = escapePath(pathGiven(unit) ?? '')
      return path.ok
        ? `rename the unit to ${path.value}.${unit.type}`
        : 'rename the unit to its escaped path (systemd-escape --path)'
    },
  },
  'no-source': {
    id: 'UF103',
    keys: ['Where'],
    message: ({ name }) => `${name} does not say what to mount, and is refused`,
    remedy: 'add What=',
  },
  'automounts-root': {
    id: 'UF103',
    keys: ['Where'],
    message: ({ name }) => `${name} is refused: the root directory is mounted before any automount unit`,
    remedy: 'name another directory',
  },
}

const pathKey = ({ type }: LintedUnit): string => (type === 'swap' ? 'What' : 'Where')
const pathGiven = (unit: LintedUnit): string | undefined => settingOf(unit, typeSectionOf(unit.type), pathKey(unit))

function* refusals(unit: LintedUnit): Iterable<RuleFinding> {
  const { main, loadedName } = unit
  if (main === undefined || main.text === '' || loadedName === undefined) return
  const { refusal } = evaluateUnit(main.text, { unitName: loadedName, dropIns: unit.dropIns })
  // A parse error that stopped loading is reported by another rule.
  if (refusal === undefined) return
  const { id, keys, message, remedy } = verdicts[refusal]
  const section = typeSectionOf(unit.type)
  const blamed = keys.map((key) => lastOf(unit, section, key)).find((found) => found !== undefined)
  yield {
    id,
    range: blamed === undefined ? sectionRange(main, section) : textRange(blamed.block),
    message: sentenceFor(unit, message),
    remedy: sentenceFor(unit, remedy),
    path: blamed?.path,
    fix:
      refusal === 'oneshot-restarts' && blamed !== undefined
        ? fix('write Restart=on-failure', replaceValue(blamed.block, 'on-failure'))
        : undefined,
  }
}

const at = (assignment: LintedAssignment): Pick<RuleFinding, 'range' | 'path'> => ({
  range: valueRange(assignment.block),
  path: assignment.path,
})

const secondsOf = (unit: LintedUnit, section: string, keys: readonly string[], byDefault: number): number => {
  const found = keys.map((key) => settingOf(unit, section, key)).find((value) => value !== undefined)
  const span = found === undefined ? undefined : parseTimeSpan(found)
  if (span === undefined) return byDefault
  return span === 'infinity' ? Number.POSITIVE_INFINITY : Number(span) / 1_000_000
}

/** The effective start limit, from [Unit] or [Service]. */
function startLimit(unit: LintedUnit): { readonly seconds: number; readonly burst: number } {
  const keys = ['StartLimitIntervalSec', 'StartLimitInterval']
  const seconds = secondsOf(unit, 'Unit', keys, secondsOf(unit, 'Service', keys, 10))
  const burst = parseUnsigned(
    settingOf(unit, 'Unit', 'StartLimitBurst') ?? settingOf(unit, 'Service', 'StartLimitBurst') ?? '5',
  )
  return { seconds, burst: burst.ok ? burst.value : 5 }
}

function* restarts(unit: LintedUnit): Iterable<RuleFinding> {
  if (unit.type !== 'service') return
  const restart = lastOf(unit, 'Service', 'Restart')
  if (restart === undefined || restart.value === 'no') return
  const { seconds, burst } = startLimit(unit)
  const delay = secondsOf(unit, 'Service', ['RestartSec'], 0.1)
  const isOff = seconds === 0 || burst === 0
  if (isOff && delay < 1 && restart.value === 'always') {
    yield {
      id: 'UF066',
      ...at(restart),
      message: `nothing stops Restart=always: the start limit is switched off, and RestartSec= is ${delay} s`,
      remedy: 'write RestartSec=5, or leave the start limit on',
    }
  }
  const written = lastOf(unit, 'Service', 'RestartSec')
  if (isOff || written === undefined || delay * burst <= seconds) return
  yield {
    id: 'UF068',
    ...at(written),
    message: `the start limit never applies: ${burst} starts ${delay} s apart take longer than its ${seconds} s`,
    remedy: `leave it if the service should be tried for ever; otherwise write StartLimitIntervalSec=${Math.ceil(delay * burst * 2)} in [Unit]`,
  }
}

function* serviceTypes(unit: LintedUnit): Iterable<RuleFinding> {
  const { main } = unit
  if (unit.type !== 'service' || main === undefined) return
  const type = serviceTypeOf(unit)
  const given = lastOf(unit, 'Service', 'Type')
  if (type === 'forking' && given !== undefined && settingOf(unit, 'Service', 'PIDFile') === undefined) {
    // A script that starts daemons and exits has no main process.
    const isScript = isOn(unit, 'Service', 'RemainAfterExit', false) || !isOn(unit, 'Service', 'GuessMainPID', true)
    yield {
      id: 'UF062',
      ...at(given),
      message: 'Type=forking without PIDFile=: systemd can only guess which process is the main one',
      remedy: 'add PIDFile=, or let the program stay in the foreground with Type=notify or simple',
      severity: isScript ? 'info' : undefined,
    }
  }
  const starts = valuesOf(unit, 'Service', 'ExecStart')
  const restart = settingOf(unit, 'Service', 'Restart')
  if (type !== 'oneshot' && starts.length > 0 && (restart === undefined || restart === 'no')) {
    yield {
      id: 'UF067',
      range: keyRange(starts[0]?.block ?? first(starts).block),
      message: `nothing starts ${unit.name} again when it fails`,
      remedy: 'add Restart=on-failure',
    }
  }
  const confined =
    /^(?:User|DynamicUser|Protect\w+|Private\w+|NoNewPrivileges|CapabilityBoundingSet|SystemCallFilter|Restrict\w+|RootDirectory|RootImage|ReadOnlyPaths|InaccessiblePaths)$/
  if (starts.length > 0 && !unit.assignments.some(({ section, key }) => section === 'Service' && confined.test(key))) {
    yield {
      id: 'UF069',
      range: sectionRange(main, 'Service'),
      message: `${unit.name} runs as root and may do everything`,
      remedy: 'add User= or DynamicUser=yes, ProtectSystem=strict, NoNewPrivileges=yes',
    }
  }
}

function first<T>(list: readonly T[]): T {
  const [found] = list
  assert(found !== undefined, 'a list that was looked at is not empty')
  return found
}

function* movedKeys(unit: LintedUnit, { systemdVersion = 252 }: LintContext): Iterable<RuleFinding> {
  for (const { section, key, block, option, path, value } of unit.assignments) {
    const isMoved = section === 'Service' && option.replacedBy?.endsWith(' in [Unit]') === true
    if (!isMoved) continue
    const instead = option.replacedBy.slice(0, -' in [Unit]'.length)
    const file = [unit.main, ...unit.dropIns].find((candidate) => candidate?.path === path)
    const header = file?.source.blocks.findLast((other) => other.kind === 'header' && other.name === 'Unit')
    const isSet = settingOf(unit, 'Unit', instead) !== undefined
    yield {
      id: 'UF065',
      range: keyRange(block),
      path,
      message: `${key}= belongs to [Unit]`,
      remedy: `write ${instead}= in [Unit]`,
      fix:
        // The start limit keys have been in [Unit] since systemd 230.
        header === undefined || isSet || systemdVersion < 230
          ? undefined
          : fix(`move it to [Unit]`, removeBlock(block), insertBelow(header, `${instead}=${value}`)),
    }
  }
}

function* installs(unit: LintedUnit): Iterable<RuleFinding> {
  const install = unit.assignments.find(({ section }) => section === 'Install')
  if (install !== undefined) {
    yield {
      id: 'UF070',
      range: textRange(install.block),
      path: install.path,
      message: `fleet ignores [Install]: ${install.key}= has no effect in a cluster`,
      remedy: 'keep it for systemctl enable; in a cluster, start the unit with fleetctl start',
    }
  }
  const { main, parts } = unit
  if (parts?.kind !== 'template' || main === undefined || main.text === '') return
  /** For a key that is not a list, only the last assignment counts. */
  const counts = (block: AssignmentBlock): boolean =>
    knownOption(block.section ?? '', block.key)?.list !== false ||
    lastOf(unit, block.section ?? '', block.key)?.block === block
  const usesInstance = main.source.blocks.some(
    (block) =>
      block.kind === 'assignment' &&
      placedSpecifiers(block.value).some(({ letter }) => 'iIfnNjJ'.includes(letter)) &&
      counts(block),
  )
  // A socket passes each connection to an instance whose name does not matter.
  const isPerConnection = /^(?:socket|fd)$/.test(settingOf(unit, 'Service', 'StandardInput') ?? '')
  if (!usesInstance && !isPerConnection) {
    yield {
      id: 'UF071',
      range: startOfFile,
      path: main.path,
      message: `${unit.name} is a template and never uses %i: all its instances are the same`,
      remedy: `use %i, or rename it to ${parts.prefix}.${parts.type}`,
    }
    return
  }
  const wanted = lastOf(unit, 'Install', 'WantedBy') ?? lastOf(unit, 'Install', 'RequiredBy')
  const isPlain = installTargetsOf(unit).some((name) => !name.includes('@'))
  if (wanted === undefined || !isPlain || settingOf(unit, 'Install', 'DefaultInstance') !== undefined) return
  yield {
    id: 'UF071',
    ...at(wanted),
    message: `systemctl enable ${unit.name} fails: there is no instance to enable`,
    remedy: `add DefaultInstance=, or enable ${parts.prefix}@INSTANCE.${parts.type}`,
    // Only a note, because instances are usually enabled by name.
    severity: 'info',
  }
}

function* timers(unit: LintedUnit): Iterable<RuleFinding> {
  const persistent = lastOf(unit, 'Timer', 'Persistent')
  if (persistent === undefined || !isOn(unit, 'Timer', 'Persistent', false)) return
  if (valuesOf(unit, 'Timer', 'OnCalendar').length > 0) return
  // A timer without any trigger gets a more severe finding elsewhere.
  if (!unit.assignments.some(({ section, key }) => section === 'Timer' && /^On/.test(key))) return
  yield {
    id: 'UF104',
    ...at(persistent),
    message: 'Persistent= only applies to OnCalendar=, and there is none',
    remedy: 'leave it out, or use OnCalendar=',
    fix: fix('remove Persistent=', removeBlock(persistent.block)),
  }
}

/** The lint rules for a unit as a whole. */
export const serviceRules: readonly LintRule[] = [
  { kind: 'unit', ids: ['UF040', 'UF041', 'UF060', 'UF061', 'UF063', 'UF100', 'UF101', 'UF103'], check: refusals },
  { kind: 'unit', ids: ['UF062', 'UF067', 'UF069'], check: serviceTypes },
  { kind: 'unit', ids: ['UF065'], check: movedKeys },
  { kind: 'unit', ids: ['UF066', 'UF068'], check: restarts },
  { kind: 'unit', ids: ['UF070', 'UF071'], check: installs },
  { kind: 'unit', ids: ['UF104'], check: timers },
]
