/** systemd's `%` specifiers, as version 252 expands them when it loads a unit. docs/rules/unit-files.md §6. */
import { argumentRules, err, ok, type Result } from '@cluster/prelude'
import { check, checkString } from '../arguments.ts'
import { type EscapeError, tryUnescapeName, tryUnescapePath } from './escape.ts'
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

/** What a text needs for its specifiers. Every field is optional. */
export type SpecifierValues = { readonly [Field in keyof SpecifierContext]?: SpecifierContext[Field] | undefined } & {
  /** The name of the unit, such as `web@1.service`; for an alias, that of its target. */
  readonly unitName?: string | undefined
}

/** A specifier that cannot be expanded. `specifier` is its letter, without the `%`. */
export type SpecifierError = { readonly specifier: string; readonly message: string } & (
  | { readonly kind: 'missing-field'; readonly field: keyof SpecifierValues }
  | { readonly kind: 'unknown-specifier' | 'invalid-unit-name' }
  /** The name has an invalid escape sequence or is no path, or it was shortened with a hash. */
  | { readonly kind: 'cannot-unescape'; readonly isHashed: boolean }
)

/**
 * Expands systemd's specifiers in one pass from left to right; the inserted text is not expanded again. `%%` is `%`. A
 * `%` at the end, or before a character that is neither letter nor digit, stays.
 *
 * @example expandSpecifiers('/backup/%H/%i', { unitName: 'db@shop.service', hostName: 'm1' })
 * @param values only the fields that the text needs. None has a default: a missing one is the error `missing-field`
 * @see systemd.unit(5), "Specifiers"
 */
export function expandSpecifiers(text: string, values: SpecifierValues): Result<string, SpecifierError> {
  checkString('text', text)
  check.argument('values', values, argumentRules.object)
  if (values.unitName !== undefined) checkString('values.unitName', values.unitName)
  return expand(text, values, lookUps)
}

/** Protects a text from the expansion of specifiers. */
export const escapeSpecifiers = (text: string): string => text.replaceAll('%', '%%')

/** `expandSpecifiers` as `systemctl enable` does it in `[Install]`: unit name, host and user, but no paths. */
export const expandInstallSpecifiers = (text: string, values: SpecifierValues): Expansion =>
  expand(text, values, Object.fromEntries([...'ijnNpaAbBHlqmMovwWgGuU'].map((letter) => [letter, lookUps[letter]])))

/** Replaces specifiers in one word; the error's message is systemd's, such as `Invalid slot`. */
export type SpecifierExpander = (word: string) => Result<string, { readonly message: string }>

/** `expandSpecifiers` for the values of one unit, with the errors that systemd logs while it loads the unit. */
export function createSpecifierExpander(unitName: string, context: SpecifierContext): SpecifierExpander {
  const values = { ...context, unitName }
  return (word) => {
    const expanded = expandSpecifiers(word, values)
    return expanded.ok ? expanded : err({ message: errnoText(expanded.error) })
  }
}

function errnoText(error: SpecifierError): string {
  if (error.kind === 'unknown-specifier') return 'Invalid slot'
  // A whole context can lack only the unit's file.
  if (error.kind === 'missing-field') return 'No such file or directory'
  return error.kind === 'cannot-unescape' && error.isHashed ? 'File name too long' : 'Invalid argument'
}

type Expansion = Result<string, SpecifierError>
type LookUp = (values: SpecifierValues, specifier: string) => Expansion
type LookUps = Readonly<Record<string, LookUp | undefined>>

function expand(text: string, values: SpecifierValues, known: LookUps): Expansion {
  let expanded = ''
  let rest = 0
  for (let at = text.indexOf('%'); at !== -1 && at + 1 < text.length; at = text.indexOf('%', rest)) {
    const specifier = text.charAt(at + 1)
    const value = known[specifier]?.(values, specifier) ?? keepLiteral(specifier)
    if (!value.ok) return value
    expanded += text.slice(rest, at) + value.value
    rest = at + 2
  }
  return ok(expanded + text.slice(rest))
}

function keepLiteral(specifier: string): Expansion {
  if (!/[A-Za-z0-9]/.test(specifier)) return ok(specifier === '%' ? '%' : `%${specifier}`)
  const message = `%${specifier} is not a specifier; write %% for a percent sign`
  return err({ kind: 'unknown-specifier', specifier, message })
}

/** A specifier that is made from one field. */
const from =
  <Field extends keyof SpecifierValues>(
    field: Field,
    read: (value: NonNullable<SpecifierValues[Field]>, ...rest: Parameters<LookUp>) => string | Expansion = String,
  ): LookUp =>
  (values, specifier) => {
    const given = values[field]
    if (given === undefined || given === null)
      return err({ kind: 'missing-field', specifier, field, message: `%${specifier} needs a value for ${field}` })
    const value = read(given, values, specifier)
    return typeof value === 'string' ? ok(value) : value
  }

const fromName = (read: (unit: UnitNameParts) => string | Result<string, EscapeError>): LookUp =>
  from('unitName', (name, _values, specifier) => {
    const unit = parseUnitName(name)
    if (!unit.ok) return err({ kind: 'invalid-unit-name', specifier, message: unit.error.message })
    const value = read(unit.value)
    if (typeof value === 'string' || value.ok) return value
    const message = `%${specifier} has no value: the name ${name} cannot be unescaped`
    return err({ kind: 'cannot-unescape', specifier, isHashed: value.error.kind === 'hashed', message })
  })

const fromOsRelease = (key: string): LookUp => from('osRelease', (fields) => fields[key] ?? '')
const shortHostName = /* @__PURE__ */ from('hostName', (name) => name.replace(/\..*/s, ''))

/** The value of each specifier. `%c`, `%r` and `%R` are deprecated and useless, but systemd still accepts them. */
const lookUps = /* @__PURE__ */ ((): LookUps => ({
  n: fromName(({ name }) => name),
  N: fromName(({ stem }) => stem),
  p: fromName(({ prefix }) => prefix),
  P: fromName(({ prefix }) => tryUnescapeName(prefix)),
  i: fromName(({ instance }) => instance),
  I: fromName(({ instance }) => tryUnescapeName(instance)),
  j: fromName(lastComponent),
  J: fromName((unit) => tryUnescapeName(lastComponent(unit))),
  f: fromName((unit) => (unit.kind === 'instance' ? tryUnescapePath(unit.instance) : pathOfUnitName(unit))),
  c: fromName(({ name }) => `/${name}`),
  r: () => ok(''),
  R: () => ok(''),
  y: from('fragmentPath'),
  Y: from('fragmentPath', (path) => parentPath(path)),
  a: from('architecture'),
  A: fromOsRelease('IMAGE_VERSION'),
  b: from('bootId'),
  B: fromOsRelease('BUILD_ID'),
  g: from('group'),
  G: from('gid'),
  h: from('home'),
  H: from('hostName'),
  l: shortHostName,
  m: from('machineId'),
  M: fromOsRelease('IMAGE_ID'),
  o: fromOsRelease('ID'),
  q: (values, specifier) => (values.prettyHostName ? ok(values.prettyHostName) : shortHostName(values, specifier)),
  s: from('shell'),
  u: from('user'),
  U: from('uid'),
  v: from('kernelRelease'),
  w: fromOsRelease('VERSION_ID'),
  W: fromOsRelease('VARIANT_ID'),
  C: from('cacheDir'),
  d: from('credentialsDir', (directory, ...rest) => fromName(({ name }) => `${directory}/${name}`)(...rest)),
  E: from('configDir'),
  L: from('logsDir'),
  S: from('stateDir'),
  t: from('runtimeDir'),
  T: from('tmpDir'),
  V: from('varTmpDir'),
}))()

/**
 * The value of `%j`: the unit name's prefix after its last dash. Empty if the prefix ends in a dash. systemd 252
 * crashes on `%J` in that case (docs/rules/unit-files.md trap 26); here it is empty too.
 */
function lastComponent({ prefix }: UnitNameParts): string {
  return prefix.slice(prefix.lastIndexOf('-') + 1)
}
