/**
 * The unit in which `HealthCheck=exec` or a session runs. It gets the `[Service]` lines of its unit and of the drop-ins as
 * text, because only text can carry a setting that this code does not know. Pure.
 */

import { valueOr } from '@cluster/prelude'
import { expandSpecifiers } from '@cluster/unit-file'
import { escapeSpecifiers, knownOptions, type UnitOption, unitNameParts } from '@cluster/unit-file/internal'
import { isLifecycleKey, SystemdError } from '@cluster/unit-manager'
import { dbusArrayItems } from './systemd-bus.ts'

/** A service with its D-Bus properties, and the `[Service]` lines of all its files in systemd's order. */
export type LoadedService = {
  readonly name: string
  readonly properties: Readonly<Record<string, unknown>>
  readonly options: readonly UnitOption[]
}

/** What a companion is for, in the words of its name and of a refusal. */
const purposes = {
  health: { subject: 'HealthCheck=exec', noun: 'a check', remedy: 'use an http or tcp check' },
  session: { subject: 'the command', noun: 'it', remedy: 'use "fleetctl ssh"' },
} as const

export type CompanionPurpose = keyof typeof purposes

/** A companion has the instance of its unit, so that `%i` means the same in both. */
export function companionName(unit: string, id: string, purpose: CompanionPurpose = 'health'): string {
  const { prefix = '', instance = '' } = unitNameParts(unit) ?? {}
  return `fleet-${purpose}-${prefix.replace(/[^\w.-]/g, '_').slice(0, 60)}-${id}${instance && `@${instance}`}.service`
}

/** A second mount of a disk image can corrupt it. */
const imageKeys = ['RootImage', 'MountImages']
/** The settings that can hide a service's own directories, or make them read-only. */
const mountKeys = ['ProtectSystem', 'ReadOnlyPaths', 'TemporaryFileSystem', 'RootDirectory']

const isSet = ({ properties }: LoadedService, key: string): boolean => !/^(?:no)?$/.test(String(properties[key] ?? ''))

/**
 * The directories that systemd must not manage for the companion: it would reset their owner under the running service,
 * and remove the runtime directory with the companion. A dynamic user reaches the others only through systemd's mounts.
 */
const unmanagedDirectories = ({ properties }: LoadedService): Readonly<Record<string, string>> => ({
  RuntimeDirectory: '/run',
  ...(properties['DynamicUser'] !== true && {
    StateDirectory: '/var/lib',
    CacheDirectory: '/var/cache',
    LogsDirectory: '/var/log',
  }),
})

const isInherited = (unit: LoadedService, key: string): boolean =>
  !isLifecycleKey(key) && !Object.hasOwn(unmanagedDirectories(unit), key)

/** The variables and bind mounts that systemd would have made for the unmanaged directories. */
function directorySettings(unit: LoadedService): readonly { readonly key: string; readonly item: string }[] {
  const needsMounts = mountKeys.some((key) => isSet(unit, key))
  return Object.entries(unmanagedDirectories(unit)).flatMap(([key, root]) => {
    const paths = dbusArrayItems(unit.properties[key]).map((path) => `${root}/${path}`)
    if (paths.length === 0) return []
    const isReadOnly = unit.options.some(({ name, value }) => name === key && /:ro\b/.test(value))
    const mounts = needsMounts || isReadOnly ? paths : []
    return [
      { key: 'Environment', item: `${key.replace('Dir', '_Dir').toUpperCase()}=${paths.join(':')}` },
      ...mounts.map((item) => ({ key: isReadOnly ? 'BindReadOnlyPaths' : 'BindPaths', item })),
    ]
  })
}

/** Expands the specifiers that would have another value in the companion. `%d` stays: it has its own credentials. */
function expandNameSpecifiers({ name, properties }: LoadedService, value: string): string {
  const values = { unitName: name, fragmentPath: String(properties['FragmentPath']) }
  const ofInstance: Readonly<Record<string, string>> = { '%n': '%p@%i.service', '%N': '%p@%i' }
  const isInstance = name.includes('@')
  return value
    .replace(/%./g, (specifier) => (isInstance ? (ofInstance[specifier] ?? specifier) : specifier))
    .replace(/%./g, (specifier) =>
      /[nNpPjJyY]/.test(specifier) || (specifier === '%f' && !isInstance)
        ? escapeSpecifiers(valueOr(expandSpecifiers(specifier, values), ''))
        : specifier,
    )
}

/**
 * The `[Service]` lines that give a companion the user, the environment and the sandbox of its unit.
 *
 * @throws SystemdError `systemd/refused`
 */
export function inheritedSettings(unit: LoadedService, purpose: CompanionPurpose): readonly string[] {
  const { noun, remedy } = purposes[purpose]
  const image = imageKeys.find((key) => isSet(unit, key))
  if (image !== undefined) throw companionRefusal(purpose, `${noun} cannot share ${image}=`, remedy)
  const inherited = unit.options.filter(({ name }) => isInherited(unit, name))
  const directories = directorySettings(unit).filter(
    ({ item }) => !dbusArrayItems(unit.properties['Environment']).some((own) => variableOf(own) === variableOf(item)),
  )
  return [
    ...inherited.map(({ name, value }) => `${name}=${expandNameSpecifiers(unit, value)}`),
    // The defaults of these depend on the unit's name.
    ...['User', 'Group', 'Slice'].flatMap((key) => (unit.properties[key] ? `${key}=${unit.properties[key]}` : [])),
    ...directories.map(({ key, item }) => `${key}=${escapeSpecifiers(JSON.stringify(item))}`),
  ]
}

/**
 * The text of a health check's companion: a shell whose input and output are the socket.
 *
 * @throws SystemdError `systemd/refused`
 */
export function renderCompanion(unit: LoadedService, socketPath: string): string {
  return [
    '[Unit]',
    `Description=Health check of ${unit.name}`,
    `JoinsNamespaceOf=${unit.name}`,
    `StopPropagatedFrom=${unit.name}`,
    'CollectMode=inactive-or-failed',
    '[Service]',
    ...inheritedSettings(unit, 'health'),
    'ExecStart=-/bin/sh',
    ...['Input', 'Output'].map((stream) => `Standard${stream}=file:${escapeSpecifiers(socketPath)}`),
    'StandardError=inherit',
    'KillSignal=SIGKILL\n',
  ].join('\n')
}

const variableOf = (assignment: unknown): string | undefined => String(assignment).split('=')[0]

/**
 * Compares what systemd has made of both units. They differ if a file was edited without a daemon-reload, or if a drop-in
 * for all services overrides a line of the companion.
 *
 * @throws SystemdError `systemd/refused`
 */
export function requireSameSettings(
  unit: LoadedService,
  companion: LoadedService,
  purpose: CompanionPurpose = 'health',
): void {
  const added = directorySettings(unit)
  // The order of systemd's sets is arbitrary, and a drop-in for all services applies to the companion twice.
  const normalize = (key: string, value: unknown): string => {
    if (Buffer.isBuffer(value)) return value.toString('hex')
    if (!Array.isArray(value)) return String(value).replaceAll(companion.name, unit.name)
    const own = value.filter((entry) => !added.some((one) => one.key === key && one.item === [entry].flat()[0]))
    return JSON.stringify([...new Set(own.map((entry) => normalize('', entry)))].sort())
  }
  const written = [...unit.options, ...companion.options].map(({ name }) => name)
  const different = [...(knownOptions.get('Service')?.keys() ?? []), ...written].find(
    (key) =>
      isInherited(unit, key) && normalize(key, unit.properties[key]) !== normalize(key, companion.properties[key]),
  )
  if (different === undefined) return
  const hint = `run "systemctl daemon-reload", or ${purposes[purpose].remedy}`
  throw companionRefusal(purpose, `it would not have the unit's ${different}=`, hint)
}

export const companionRefusal = (purpose: CompanionPurpose, why: string, hint: string, cause?: unknown): SystemdError =>
  new SystemdError('systemd/refused', `${purposes[purpose].subject} is refused: ${why}`, { hint, cause })
