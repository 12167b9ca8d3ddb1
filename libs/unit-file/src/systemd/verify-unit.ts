/**
 * Verifies a unit after all its files are read, as systemd 252 does. The first failing check decides. Rules:
 * docs/rules/unit-files.md §4.4.
 */
import { valueOr } from '@cluster/prelude'
import { tryEscapePath } from '../names/escape.ts'
import { simplifyPath } from '../names/path-text.ts'
import { isSliceName, pathOfUnitName, type UnitNameParts, type UnitType } from '../names/unit-name.ts'
import { parseBoolean, parseUnsigned } from '../values/scalars.ts'
import type { BadUnitSettingKind, UnitMessage } from '../values/unit-message.ts'
import type { ExecCommand } from '../values/value-parser.ts'

export type VerifyResult = {
  /** The reason, if the load state is `bad-setting`. */
  readonly refusal?: BadUnitSettingKind
  /** The errno text, if the load state is `error`. */
  readonly error?: string
  readonly messages: readonly UnitMessage[]
}

type Settings = ReadonlyMap<string, readonly string[]>
export type UnitToVerify = {
  readonly settings: Settings
  readonly commands: ReadonlyMap<string, readonly ExecCommand[]>
}

/** The service's `Type=`, or its default. */
function serviceType({ settings, commands }: UnitToVerify): string {
  const given = settings.get('Service.Type')?.[0]
  if (given !== undefined) return given
  if (settings.get('Service.BusName') !== undefined) return 'dbus'
  return count(commands, 'ExecStart') > 0 ? 'simple' : 'oneshot'
}

/** Verifies a unit of any type. */
export function verifyUnit(parts: UnitNameParts, unit: UnitToVerify): VerifyResult {
  const isBadSlice = parts.type === 'slice' && !isSliceName(parts)
  const lacksPath = parts.type in pathSettings && pathOf(parts, unit.settings) === undefined
  if (isBadSlice || lacksPath) return { error: 'Invalid argument', messages: [] }
  if (listensAboveParent(unit.settings)) return { error: 'Operation not permitted', messages: [] }
  const refusal = refusalOf(parts, unit)
  if (refusal === undefined) return { messages: parts.type === 'service' ? serviceRemarks(unit) : [] }
  const sentence = sentences[refusal]
  const text = typeof sentence === 'string' ? sentence : (sentence[parts.type] ?? '')
  return { refusal, messages: [{ kind: refusal, priority: 'error', text }] }
}

/** systemd's message for each refusal; some depend on the unit type. */
const sentences: Readonly<Record<BadUnitSettingKind, string | Readonly<Partial<Record<UnitType, string>>>>> = {
  'no-command': 'Service has no ExecStart=, ExecStop=, or SuccessAction=. Refusing.',
  'no-start-command': 'Service has no ExecStart= setting, which is only allowed for Type=oneshot services. Refusing.',
  'no-effect':
    'Service has no ExecStart= and no SuccessAction= settings and does not have RemainAfterExit=yes set. Refusing.',
  'several-start-commands':
    'Service has more than one ExecStart= setting, which is only allowed for Type=oneshot services. Refusing.',
  'oneshot-restarts':
    "Service has Restart= set to either always or on-success, which isn't allowed for Type=oneshot services. Refusing.",
  'oneshot-exit-type': "Service has ExitType=cgroup set, which isn't allowed for Type=oneshot services. Refusing.",
  'no-bus-name': 'Service is of type D-Bus but no D-Bus service name has been specified. Refusing.',
  'pam-kill-mode': {
    service: "Service has PAM enabled. Kill mode must be set to 'control-group' or 'mixed'. Refusing.",
    socket: "Unit has PAM enabled. Kill mode must be set to 'control-group' or 'mixed'. Refusing.",
    mount: "Unit has PAM enabled. Kill mode must be set to control-group'. Refusing.",
  },
  'no-address': 'Unit has no Listen setting (ListenStream=, ListenDatagram=, ListenFIFO=, ...). Refusing.',
  'accepts-datagrams': 'Unit configured for accepting sockets, but sockets are non-accepting. Refusing.',
  'accepts-nobody': 'MaxConnections= setting too small. Refusing.',
  'accepts-for-service': 'Explicit service configuration for accepting socket units not supported. Refusing.',
  'other-path': {
    mount: "Where= setting doesn't match unit name. Refusing.",
    automount: "Where= setting doesn't match unit name. Refusing.",
    swap: 'Value of What= and unit name do not match, not loading.',
  },
  'no-source': 'What= setting is missing. Refusing.',
  'automounts-root': 'Cannot have an automount unit for the root directory. Refusing.',
  'no-trigger': { timer: 'Timer unit lacks value setting. Refusing.', path: 'Path unit lacks path setting. Refusing.' },
}

const count = (commands: UnitToVerify['commands'], key: string): number => commands.get(key)?.length ?? 0
const value = (settings: Settings, name: string): string | undefined => settings.get(name)?.[0]
const isOn = (settings: Settings, name: string): boolean => parseBoolean(value(settings, name) ?? 'no') === true

function refusalOf(parts: UnitNameParts, unit: UnitToVerify): BadUnitSettingKind | undefined {
  const { settings } = unit
  switch (parts.type) {
    case 'service':
      return serviceRefusal(unit)
    case 'socket':
      return socketRefusal(settings)
    case 'mount':
    case 'automount':
    case 'swap':
      return mountRefusal(parts, settings)
    case 'timer': {
      const onChange = isOn(settings, 'Timer.OnClockChange') || isOn(settings, 'Timer.OnTimezoneChange')
      return onChange || hasAny(settings, /^Timer\.On(?!ClockChange|TimezoneChange)/) ? undefined : 'no-trigger'
    }
    case 'path':
      return hasAny(settings, /^Path\.(?:Path|DirectoryNotEmpty)/) ? undefined : 'no-trigger'
    default:
      return undefined
  }
}

function serviceRefusal(unit: UnitToVerify): BadUnitSettingKind | undefined {
  const { settings, commands } = unit
  const starts = count(commands, 'ExecStart')
  const type = serviceType(unit)
  const oneshot = type === 'oneshot'
  const succeedsWith = value(settings, 'Unit.SuccessAction') ?? 'none'
  if (starts === 0 && count(commands, 'ExecStop') === 0 && succeedsWith === 'none') return 'no-command'
  if (!oneshot && starts === 0) return 'no-start-command'
  if (starts === 0 && !isOn(settings, 'Service.RemainAfterExit') && succeedsWith === 'none') return 'no-effect'
  if (!oneshot && starts > 1) return 'several-start-commands'
  if (oneshot && /^(?:always|on-success)$/.test(value(settings, 'Service.Restart') ?? '')) return 'oneshot-restarts'
  if (oneshot && value(settings, 'Service.ExitType') === 'cgroup') return 'oneshot-exit-type'
  if (type === 'dbus' && settings.get('Service.BusName') === undefined) return 'no-bus-name'
  return hasKillModeUnfitForPam(settings, 'Service') ? 'pam-kill-mode' : undefined
}

const hasKillModeUnfitForPam = (settings: Settings, section: string): boolean =>
  value(settings, `${section}.PAMName`) !== undefined &&
  !/^(?:control-group|mixed)$/.test(value(settings, `${section}.KillMode`) ?? 'control-group')

function serviceRemarks(unit: UnitToVerify): readonly UnitMessage[] {
  const { settings } = unit
  const remarks: string[] = []
  const descriptors = settings.has('Service.USBFunctionDescriptors')
  const strings = settings.has('Service.USBFunctionStrings')
  if (descriptors !== strings) {
    const [given, missing] = descriptors ? ['Descriptors', 'Strings'] : ['Strings', 'Descriptors']
    remarks.push(`Service has USBFunction${given}= setting, but no USBFunction${missing}=. Ignoring.`)
  }
  const limited = (value(settings, 'Service.RuntimeMaxSec') ?? 'infinity') !== 'infinity'
  if (limited && serviceType(unit) === 'oneshot') {
    remarks.push('RuntimeMaxSec= has no effect in combination with Type=oneshot. Ignoring.')
  }
  if (!limited && !/^0*$/.test(value(settings, 'Service.RuntimeRandomizedExtraSec') ?? '')) {
    remarks.push('Service has RuntimeRandomizedExtraSec= setting, but no RuntimeMaxSec=. Ignoring.')
  }
  return remarks.map((text) => ({ kind: 'no-effect-beside', priority: 'warning', text }))
}

const hasAny = (settings: Settings, pattern: RegExp): boolean =>
  [...settings].some(([name, values]) => pattern.test(name) && values.length > 0)

function socketRefusal(settings: Settings): BadUnitSettingKind | undefined {
  if (!hasAny(settings, /^Socket\.Listen/)) return 'no-address'
  const accepts = isOn(settings, 'Socket.Accept')
  if (accepts && !hasAny(settings, /^Socket\.Listen(?:Stream|SequentialPacket)$/)) return 'accepts-datagrams'
  const connections = parseUnsigned(value(settings, 'Socket.MaxConnections') ?? '64')
  if (accepts && connections.ok && connections.value === 0) return 'accepts-nobody'
  if (accepts && settings.has('Socket.Service')) return 'accepts-for-service'
  return hasKillModeUnfitForPam(settings, 'Socket') ? 'pam-kill-mode' : undefined
}

/** Whether a socket listens on a path with `..`, for which systemd cannot add mount dependencies. */
const listensAboveParent = (settings: Settings): boolean =>
  ['Stream', 'Datagram', 'SequentialPacket'].some((kind) =>
    settings.get(`Socket.Listen${kind}`)?.some((address) => /^\/(?:.*\/)?\.\.(?:\/|$)/s.test(address)),
  )

/** Verifies a mount, automount or swap unit, whose name must be its escaped path. */
function mountRefusal(parts: UnitNameParts, settings: Settings): BadUnitSettingKind | undefined {
  const path = pathOf(parts, settings) ?? ''
  if (parts.type === 'automount' && path === '/') return 'automounts-root'
  if (valueOr(tryEscapePath(path), undefined) !== parts.stem) return 'other-path'
  if (parts.type !== 'mount') return undefined
  if (!settings.has('Mount.What')) return 'no-source'
  return hasKillModeUnfitForPam(settings, 'Mount') ? 'pam-kill-mode' : undefined
}

/** The setting that holds the path of a mount, automount or swap unit. It defaults to the path in the unit's name. */
const pathSettings: Readonly<Record<string, string>> = {
  mount: 'Mount.Where',
  automount: 'Automount.Where',
  swap: 'Swap.What',
}

const pathOf = (parts: UnitNameParts, settings: Settings): string | undefined =>
  value(settings, pathSettings[parts.type] ?? '') ?? valueOr(pathOfUnitName(parts), undefined)

/** systemd's description of a unit without `Description=`; undefined if that is just the unit's name. */
export function defaultDescription(parts: UnitNameParts, settings: Settings): string | undefined {
  if (parts.name === '-.slice') return 'Root Slice'
  if (parts.name === 'system.slice') return 'System Slice'
  const path = /^(?:mount|swap|slice)$/.test(parts.type) ? pathOf(parts, settings) : undefined
  if (path === undefined) return undefined
  return parts.type === 'slice' ? `Slice ${path}` : simplifyPath(path)
}
