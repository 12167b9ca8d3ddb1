/** systemd's `%` specifiers, as version 252 expands them when it loads a unit. docs/rules/unit-files.md §6. */
import { err, ok, type Result } from '@cluster/prelude'
import { type EscapeError, unescapeName, unescapePath } from './escape.ts'
import { parentPath } from './path-text.ts'
import { parseUnitName, pathOfUnitName, type UnitNameParts } from './unit-name.ts'

/** The facts about a machine and its service manager that specifiers expand to. */
export type SpecifierContext = {
  readonly scope: 'system' | 'user'
  /** In systemd's spelling: `x86-64`, `arm64` … */
  readonly architecture: string
  /** 32 hexadecimal digits. */
  readonly machineId: string
  /** 32 hexadecimal digits, no dashes. */
  readonly bootId: string
  readonly hostName: string
  /** `PRETTY_HOSTNAME` of /etc/machine-info. Default: the host name up to its first dot. */
  readonly prettyHostName?: string
  readonly kernelRelease: string
  /** Fields of os-release by their names; a missing one is empty text. */
  readonly osRelease: Readonly<Record<string, string>>
  /** User, group, home and shell of the manager, not of the unit's `User=`. */
  readonly user: string
  readonly uid: number
  readonly group: string
  readonly gid: number
  readonly home: string
  readonly shell: string
  readonly runtimeDir: string
  readonly stateDir: string
  readonly cacheDir: string
  readonly logsDir: string
  readonly configDir: string
  readonly tmpDir: string
  readonly varTmpDir: string
  readonly credentialsDir: string
  /** The path of the unit's main file: the value of `%y`, also in its drop-ins. */
  readonly fragmentPath?: string
}

/** A placeholder machine with a value for every specifier, for results that do not depend on a real machine. */
export const placeholderSpecifierContext: SpecifierContext = {
  scope: 'system',
  architecture: 'x86-64',
  machineId: '0'.repeat(32),
  bootId: '0'.repeat(32),
  hostName: 'machine',
  kernelRelease: '6.1.0',
  osRelease: { ID: 'linux' },
  user: 'root',
  uid: 0,
  group: 'root',
  gid: 0,
  home: '/root',
  shell: '/bin/sh',
  runtimeDir: '/run',
  stateDir: '/var/lib',
  cacheDir: '/var/cache',
  logsDir: '/var/log',
  configDir: '/etc',
  tmpDir: '/tmp',
  varTmpDir: '/var/tmp',
  credentialsDir: '/run/credentials',
  fragmentPath: '/etc/systemd/system/unit',
}

/** A specifier that cannot be expanded. */
export type SpecifierError = {
  readonly kind: 'unknown-specifier' | 'no-value' | 'invalid-unit-name'
  /** The specifier without its `%`. */
  readonly specifier: string
  /** systemd's error text: `Invalid slot` for an unknown specifier, `Invalid argument` for one without a value. */
  readonly message: string
}

/**
 * Expands specifiers in one pass from left to right; the inserted text is not expanded again. `%%` is `%`. A `%` at the
 * end, or before a character that is neither letter nor digit, stays.
 *
 * @param unitName the name of the loaded unit; for an alias, that of its target
 */
export const expandSpecifiers = (unitName: string, text: string, context: SpecifierContext): Expansion =>
  expand(unitName, text, (specifier, unit) => lookUp(specifier, unit, context))

/** The specifiers that `systemctl enable` expands in `[Install]`: unit name, host and user, but no paths. */
const installSpecifiers = /[ijnNpaAbBHlqmMovwWgGuU]/

/** `expandSpecifiers` as `systemctl enable` does it in `[Install]`, where only some of them are known. */
export const expandInstallSpecifiers = (unitName: string, text: string, context: SpecifierContext): Expansion =>
  expand(unitName, text, (specifier, unit) =>
    installSpecifiers.test(specifier) ? lookUp(specifier, unit, context) : unknown,
  )

type Expansion = Result<string, SpecifierError>
type Value = Result<string, { readonly kind: EscapeError['kind'] | 'no-file' }> | typeof unknown
const unknown = 'unknown-specifier'

/** The errno text for a specifier without a value. */
const noValueMessage = (kind: string): string =>
  ({ hashed: 'File name too long', 'no-file': 'No such file or directory' })[kind] ?? 'Invalid argument'

function expand(
  unitName: string,
  text: string,
  valueFor: (specifier: string, unit: UnitNameParts) => Value,
): Expansion {
  if (!text.includes('%')) return ok(text)
  const unit = parseUnitName(unitName)
  if (!unit.ok) return err({ kind: 'invalid-unit-name', specifier: '', message: unit.error.message })
  let expanded = ''
  let rest = 0
  for (let at = text.indexOf('%'); at !== -1 && at + 1 < text.length; at = text.indexOf('%', rest)) {
    expanded += text.slice(rest, at)
    const specifier = text.charAt(at + 1)
    rest = at + 2
    const value = specifier === '%' ? ok('%') : valueFor(specifier, unit.value)
    if (value !== unknown) {
      if (!value.ok) return err({ kind: 'no-value', specifier, message: noValueMessage(value.error.kind) })
      expanded += value.value
    } else if (/[A-Za-z0-9]/.test(specifier)) {
      return err({ kind: unknown, specifier, message: 'Invalid slot' })
    } else expanded += `%${specifier}`
  }
  return ok(expanded + text.slice(rest))
}

function lookUp(specifier: string, unit: UnitNameParts, context: SpecifierContext): Value {
  const value = values[specifier]?.(context, unit)
  return typeof value === 'string' ? ok(value) : (value ?? unknown)
}

const shortHostName = ({ hostName }: SpecifierContext): string => hostName.replace(/\..*/s, '')

/** The value of each specifier. `%c`, `%r` and `%R` are deprecated and useless, but systemd still accepts them. */
const values: Readonly<Record<string, (machine: SpecifierContext, unit: UnitNameParts) => string | Value>> = {
  I: (_machine, unit) => unescapeName(unit.instance),
  P: (_machine, unit) => unescapeName(unit.prefix),
  J: (_machine, unit) => unescapeName(lastComponent(unit)),
  f: (_machine, unit) => (unit.kind === 'instance' ? unescapePath(unit.instance) : pathOfUnitName(unit)),
  y: ({ fragmentPath }) => fragmentPath ?? err({ kind: 'no-file' }),
  Y: ({ fragmentPath }) => (fragmentPath === undefined ? err({ kind: 'no-file' }) : parentPath(fragmentPath)),
  n: (_machine, unit) => unit.name,
  N: (_machine, unit) => unit.stem,
  p: (_machine, unit) => unit.prefix,
  i: (_machine, unit) => unit.instance,
  j: (_machine, unit) => lastComponent(unit),
  c: (_machine, unit) => `/${unit.name}`,
  r: () => '',
  R: () => '',
  a: (machine) => machine.architecture,
  A: (machine) => machine.osRelease['IMAGE_VERSION'] ?? '',
  b: (machine) => machine.bootId,
  B: (machine) => machine.osRelease['BUILD_ID'] ?? '',
  g: (machine) => machine.group,
  G: (machine) => String(machine.gid),
  h: (machine) => machine.home,
  H: (machine) => machine.hostName,
  l: (machine) => shortHostName(machine),
  m: (machine) => machine.machineId,
  M: (machine) => machine.osRelease['IMAGE_ID'] ?? '',
  o: (machine) => machine.osRelease['ID'] ?? '',
  q: (machine) => machine.prettyHostName || shortHostName(machine),
  s: (machine) => machine.shell,
  u: (machine) => machine.user,
  U: (machine) => String(machine.uid),
  v: (machine) => machine.kernelRelease,
  w: (machine) => machine.osRelease['VERSION_ID'] ?? '',
  W: (machine) => machine.osRelease['VARIANT_ID'] ?? '',
  C: (machine) => machine.cacheDir,
  d: (machine, unit) => `${machine.credentialsDir}/${unit.name}`,
  E: (machine) => machine.configDir,
  L: (machine) => machine.logsDir,
  S: (machine) => machine.stateDir,
  t: (machine) => machine.runtimeDir,
  T: (machine) => machine.tmpDir,
  V: (machine) => machine.varTmpDir,
}

/**
 * The value of `%j`: the unit name's prefix after its last dash. Empty if the prefix ends in a dash. systemd 252
 * crashes on `%J` in that case (docs/rules/unit-files.md trap 26); here it is empty too.
 */
const lastComponent = ({ prefix }: UnitNameParts): string => prefix.slice(prefix.lastIndexOf('-') + 1)
