/**
 * What a unit is, as its text says: its role, its data, its containers and its ports. The text stays the only truth, and
 * other packages ask this description instead of reading [Service] or a container's command line themselves.
 */
import type { UnitOption } from '../syntax/unit-option.ts'
import { findContainerRunCommands, mayRunContainers } from '../values/container-run.ts'
import { parseBoolean } from '../values/scalars.ts'
import { readVolumeCreation } from './backup-settings.ts'
import { findFixedContainerNames } from './container-names.ts'
import { type ResolvedData, resolveData } from './data-places.ts'
import { type DataPolicy, dataPolicyOf } from './data-policy.ts'
import { findLocalData, type LocalData } from './local-data.ts'
import { hasSpecifier, memoizeByText } from './memoize-by-text.ts'
import { findPublishedPorts } from './published-ports.ts'
import { readRequirements } from './requirements.ts'
import { readSettingValues } from './settings.ts'

/**
 * - `server`: a service whose process is meant to keep running.
 * - `job`: a oneshot that does its work and is then over, such as a migration.
 * - `resource`: a oneshot that only creates a volume, a network or an image.
 * - `trigger`: a timer, socket, path or automount.
 * - `other`: a mount or a target, or a service that keeps something running without a process of its own.
 */
export type UnitRole = 'server' | 'job' | 'resource' | 'trigger' | 'other'

const quadletTypes = ['Container', 'Pod', 'Kube', 'Volume', 'Network', 'Image', 'Build', 'Artifact'] as const

/** A container that one of a unit's start commands runs or creates. */
export type UnitContainer = {
  /** The client program as written: `/usr/bin/docker`. */
  readonly client: string
  /** The image as written; empty if it is missing. */
  readonly image: string
  readonly hasDigest: boolean
  /** podman's auto-update replaces the image from a registry. */
  readonly isAutoUpdated: boolean
  /** The prefix that gives the command its privileges: `+`, `!`, `!!`, or nothing. */
  readonly privileges: string
}

/** The traits that do not depend on the unit's name. */
export type TextTraits = {
  readonly role: UnitRole
  /** The section of the Quadlet file from which the unit was generated. */
  readonly quadletType: (typeof quadletTypes)[number] | undefined
  /** The unit has `Type=oneshot`, whatever its role: its start command is a run that must not be cut off. */
  readonly isOneshot: boolean
  /** The unit is a oneshot without `RemainAfterExit=`, so it is inactive after its run. */
  readonly endsAfterRun: boolean
  /** systemd calls the service active as soon as its process exists: see `Type=` in systemd.service(5). */
  readonly lacksReadiness: boolean
  /** systemd waits for the program to become ready, and would kill it for a slow start that the text does not limit. */
  readonly hasDefaultStartTimeout: boolean
  /** The unit has a `Condition…=` or an `ExecCondition=`, so systemd may skip it. */
  readonly hasCondition: boolean
  /** The unit has a `Restart=` other than `no`. */
  readonly restarts: boolean
  readonly canReload: boolean
  /** The unit creates a volume, a network or an image. The resource stays when the unit stops. */
  readonly createsResource: boolean
  /** The volume that the unit's main command creates, with the client's command line up to `volume create`. */
  readonly createdVolume: { readonly name: string; readonly client: string } | undefined
  /** The unit only pulls an image, and gives the image no other name. */
  readonly isPlainPull: boolean
  readonly containers: readonly UnitContainer[]
  readonly data: {
    /** The lines that keep data on the machine, each piece once. */
    readonly declared: readonly LocalData[]
    readonly policy: DataPolicy
  }
}

/** The description of a unit. The traits that are added here have the specifiers of the unit's name expanded. */
export type UnitTraits = TextTraits & {
  readonly data: ResolvedData
  /** The fixed host ports that the unit's containers publish: `8080/tcp`, or `127.0.0.1:8080/tcp` for one address. */
  readonly publishedPorts: readonly string[]
  /** The names of the unit's containers that another unit could have too. */
  readonly containerNames: readonly string[]
  /** All commands with which the unit creates a named volume. */
  readonly volumeCreations: readonly { readonly volume: string; readonly argv: readonly string[] }[]
}

type Options = readonly UnitOption[]

/** Only the names of data and of containers, and published ports, have specifiers expanded. */
const traitsOf = memoizeByText(
  readTraits,
  (options) =>
    options.some(hasSpecifier) &&
    (startCommandsOf(options).some(mayRunContainers) || findLocalData(options).length > 0),
)

/** Describes a unit. The result is computed once for each list of options, which must not change afterwards. */
export function describeUnit(unit: { readonly name: string; readonly options: Options }): UnitTraits
export function describeUnit(text: { readonly options: Options }): TextTraits
export function describeUnit({ name, options }: { readonly name?: string; readonly options: Options }): UnitTraits {
  return traitsOf(name ?? '', options)
}

/**
 * Whether a unit's work is over when its start command has ended. An update judges a job or a resource by its exit
 * status.
 */
export const runsToCompletion = ({ role }: TextTraits): boolean => role === 'job' || role === 'resource'

/**
 * Whether a launched unit is healthy although an unmet `Condition…=` has skipped it. A oneshot may have nothing to do,
 * and a global unit may select its machines this way. Any other unit is meant to run, so a skip is a failure.
 */
export const mayBeSkipped = (options: Options, isGlobal: boolean | undefined): boolean =>
  isGlobal === true || describeUnit({ options }).isOneshot

const startCommandsOf = (options: Options): readonly string[] =>
  options.flatMap(({ section, name, value }) => (section === 'Service' && name.startsWith('ExecStart') ? value : []))

function readTraits(unitName: string, options: Options): UnitTraits {
  const service = options.filter(({ section }) => section === 'Service')
  const settings = new Map(service.map(({ name, value }) => [name, value]))
  const sections = new Set(options.map(({ section }) => section))
  const [type = '', start = ''] = [settings.get('Type'), settings.get('ExecStart')]
  const isOneshot = type === 'oneshot'
  const quadletType = quadletTypes.find((each) => sections.has(`X-${each}`))
  const isContainer = quadletType === 'Container'
  const createsResource = !isContainer && resourceCommand.test(start)
  const [, client = '', volume] = start.includes(' volume create ') ? (volumeCommand.exec(start) ?? []) : []
  const commands = startCommandsOf(service).filter(mayRunContainers)
  const hasSourceOfItsOwn = options.some(({ name }) => name === 'ImageTag' || name === 'EnvironmentFile')
  return {
    role: readRole(settings, sections, { isContainer, createsResource }),
    quadletType,
    isOneshot,
    endsAfterRun: isOneshot && !remainsAfterExit(settings),
    lacksReadiness: service.length > 0 && ['', 'simple', 'exec', 'idle'].includes(type),
    hasDefaultStartTimeout: isAwaited(settings) && !settings.has('TimeoutStartSec') && !settings.has('TimeoutSec'),
    hasCondition: options.some(({ name }) => name === 'ExecCondition' || name.startsWith('Condition')),
    restarts: service.some(({ name, value }) => name === 'Restart' && value !== 'no'),
    canReload: settings.has('ExecReload') || type === 'notify-reload',
    createsResource,
    createdVolume: volume === undefined ? undefined : { name: volume, client },
    isPlainPull: /^\S+ image pull [^\s-]\S*$/.test(start) && !hasSourceOfItsOwn,
    containers: commands.flatMap(readContainers),
    data: readData(unitName, options),
    publishedPorts: findPublishedPorts(unitName, service),
    containerNames: findFixedContainerNames(unitName, service),
    volumeCreations: commands.length === 0 ? [] : readVolumeCreation(unitName, service),
  }
}

const resourceCommand = /podman(?: \S+)*? (?:(?:volume|network) create|(?:image|artifact) pull|build) /
const volumeCommand = /^-?(.*?) volume create (?:.* )?(\S+)$/

/** The last value of each key of [Service]. */
type Settings = ReadonlyMap<string, string>

const remainsAfterExit = (settings: Settings): boolean => parseBoolean(settings.get('RemainAfterExit') ?? '') === true

function readRole(
  settings: Settings,
  sections: ReadonlySet<string>,
  { isContainer, createsResource }: { readonly isContainer: boolean; readonly createsResource: boolean },
): UnitRole {
  if (settings.get('Type') === 'oneshot') {
    // The `ExecStop=` of a Quadlet container is generated, and only removes the container.
    const keepsSomethingRunning = Boolean(settings.get('ExecStop')) && !isContainer
    if (keepsSomethingRunning) return 'other'
    return createsResource ? 'resource' : 'job'
  }
  if (settings.get('ExecStart')) return remainsAfterExit(settings) ? 'other' : 'server'
  return ['Timer', 'Socket', 'Path', 'Automount'].some((section) => sections.has(section)) ? 'trigger' : 'other'
}

/** Whether systemd waits for the program to become ready. */
function isAwaited(settings: Settings): boolean {
  const type = settings.get('Type') ?? ''
  // With `--sdnotify=conmon`, a container is ready for systemd as soon as it exists.
  const reportsReadiness =
    /^(?:notify|notify-reload|forking|dbus)$/.test(type) && !settings.get('ExecStart')?.includes('--sdnotify=conmon')
  return reportsReadiness || (Boolean(settings.get('ExecStartPost')) && type !== 'oneshot')
}

const readContainers = (command: string): readonly UnitContainer[] =>
  findContainerRunCommands(command.replaceAll('\\\n', ' '), ['run', 'create']).map(({ client, image, options }) => ({
    client,
    image,
    hasDigest: image.includes('@sha256:'),
    isAutoUpdated: options.some((word) => /io\.containers\.autoupdate=(?:registry|image)$/.test(word)),
    privileges: /^[-@:]*(\+|!*)/.exec(command)?.[1] ?? '',
  }))

function readData(unitName: string, options: Options): UnitTraits['data'] {
  const declared = findLocalData(options)
  const hasData = declared.length > 0
  const sticky = readSettingValues('', options, 'Sticky').findLast(({ value }) => value !== undefined)?.value
  const isGlobal = (hasData || sticky === true) && readRequirements('', options).global
  return { declared, ...resolveData(unitName, options, declared), policy: dataPolicyOf({ hasData, sticky, isGlobal }) }
}
