/** Validates the values of a document and reports each problem at its line. docs/rules/cloud-config.md §11.2, §13. */
import { cleanGoPath, goQuote, parseGoDuration } from '@cluster/go-text'
import { err, ok, type Result } from '@cluster/prelude'
import { lintUnit } from '@cluster/unit-file'
import { unitNameParts } from '@cluster/unit-file/internal'
import { type CloudConfig, cloudConfigSchema, type DropIn, type SectionSchema, type UnitEntry } from './fields.ts'
import type { FindingReporter } from './finding.ts'
import type { ParsedConfig, SourcePositions } from './read-config.ts'
import { redactUrls } from './secrets.ts'

export function checkConfig({ config, places }: ParsedConfig, report: FindingReporter): void {
  checkAllowed(cloudConfigSchema, config, places, report)
  checkFiles(config, places, report)
  checkUsers(config, places, report)
  for (const unit of config.coreos?.units ?? []) checkUnit(unit, places, report)
  checkDiscovery(config, places, report)
  checkHosts(config, places, report)
  checkUnsupported(config, places, report)
}

function checkAllowed(fields: SectionSchema, section: object, places: SourcePositions, report: FindingReporter): void {
  for (const [key, value] of Object.entries(section)) {
    const field = fields[key]
    if (field?.takes === 'section') checkAllowed(field.fields, value, places, report)
    else if (field?.takes === 'sections') for (const item of value) checkAllowed(field.fields, item, places, report)
    else if (field !== undefined && 'allowed' in field && field.allowed?.pattern.test(value) === false)
      report.error('invalid-value', places.lineOf(section, key), `invalid value ${value}`, field.allowed.remedy)
  }
}

function checkFiles(
  { write_files: files = [] }: CloudConfig,
  { lineOf }: SourcePositions,
  report: FindingReporter,
): void {
  for (const file of files) {
    if (cleanGoPath(`/${file.path ?? ''}`) === '/') {
      const remedy = 'add “path: /…”, indented like the other keys of the file'
      report.error('missing-name', lineOf(file), 'this file has no path', remedy)
    }
    // YAML tools rewrite 0644 as 420 and 0777 as 511, which are then read as octal. docs/rules/cloud-config.md trap 18.
    if (file.permissions !== '420' && file.permissions !== '511') continue
    const octal = `0${Number(file.permissions).toString(8)}`
    const message = `mode ${file.permissions} looks like ${octal} in decimal`
    report.warning('decimal-mode', lineOf(file, 'permissions'), message, `write "${octal}" in quotes`)
  }
}

function checkUsers({ users = [] }: CloudConfig, { lineOf }: SourcePositions, report: FindingReporter): void {
  for (const user of users) {
    const { name, coreos_ssh_import_url: url } = user
    if (name === undefined) report.error('missing-name', lineOf(user), 'this user has no name', 'add “name: …”')
    else if (!/^[a-z_][a-z0-9_.-]*\$?$/i.test(name)) {
      const message = `${goQuote(name)} cannot be the name of a user`
      report.error('invalid-name', lineOf(user, 'name'), message, 'use letters, digits, “_” and “-”')
    }
    if (url === undefined || /^https?:\/\//i.test(url)) continue
    const remedy = 'write an address that begins with https://'
    report.error('invalid-value', lineOf(user, 'coreos_ssh_import_url'), `invalid value ${redactUrls(url)}`, remedy)
  }
}

/** Whether this is a `.network`, `.netdev` or `.link` file. systemd-networkd and udev read those, not PID 1. */
export const isNetworkUnit = (name: string): boolean => /\.(network|netdev|link)$/.test(name)

function checkUnit(unit: UnitEntry, places: SourcePositions, report: FindingReporter): void {
  const { name } = unit
  const { lineOf } = places
  if (name === undefined) {
    report.error('missing-name', lineOf(unit), 'this unit has no name', 'add “name: …”')
    return
  }
  const parts = unitNameParts(name)
  if (isNetworkUnit(name) ? name.includes('/') : parts === undefined) {
    const message = `${goQuote(name)} cannot be the name of a unit`
    report.error('invalid-name', lineOf(unit, 'name'), message, 'write it with its type: web.service')
  } else if (!isNetworkUnit(name)) lintText(unit, name, places, report)
  if (unit.command !== undefined && parts?.kind === 'template') {
    const remedy = `name an instance: ${name.replace('@', '@1')}`
    report.error('invalid-name', lineOf(unit, 'command'), `${name} is a template`, remedy)
  }
  for (const dropIn of unit.drop_ins ?? []) checkDropIn(dropIn, name, places, report)
  if (unit.enable === true && /^(etcd2?|fleet)\.service$/.test(name)) {
    const message = `at the next boot ${name} starts before this document configures it`
    report.warning('starts-unconfigured', lineOf(unit, 'enable'), message, 'remove enable, and keep “command: start”')
  }
}

function checkDropIn(dropIn: DropIn, unit: string, places: SourcePositions, report: FindingReporter): void {
  const { name } = dropIn
  const line = places.lineOf(dropIn, 'name')
  if (name === undefined) {
    report.error('missing-name', places.lineOf(dropIn), `this drop-in of ${unit} has no name`, 'add “name: 10-….conf”')
  } else if (name.includes('/') || !name.endsWith('.conf')) {
    report.error(
      'invalid-name',
      line,
      `systemd does not read a drop-in named ${goQuote(name)}`,
      'end the name in .conf',
    )
  } else if (!isNetworkUnit(unit)) lintText(dropIn, `${unit}.d/${name}`, places, report)
}

/** Lints the text of a unit and reports lint's errors as warnings. */
function lintText(section: UnitEntry | DropIn, path: string, places: SourcePositions, report: FindingReporter): void {
  if (section.content === undefined) return
  const textLine = places.textLineOf(section, 'content')
  for (const { severity, range, message, remedy } of lintUnit({ path, text: section.content })) {
    const line = textLine === undefined ? places.lineOf(section, 'content') : textLine + range.start.line - 1
    if (severity === 'error') report.warning('unit', line, `${path}: ${message}`, remedy)
  }
}

function checkDiscovery({ coreos }: CloudConfig, { lineOf }: SourcePositions, report: FindingReporter): void {
  const url = coreos?.etcd?.['discovery']
  if (coreos?.etcd === undefined || typeof url !== 'string') return
  const hasPlace = /^(\/|[a-z][a-z0-9+.-]*:)/i.test(url)
  if (hasPlace && !/^[^:/]*:\/\/[^/]*( |\[[^\]/]*(\/|$))/.test(url)) return
  const remedy = 'write the whole address, with https:// and the token'
  report.warning('invalid-value', lineOf(coreos.etcd, 'discovery'), 'discovery URL is not valid', remedy)
}

function checkHosts(config: CloudConfig, { lineOf }: SourcePositions, report: FindingReporter): void {
  const value = config.manage_etc_hosts
  if (value === undefined) return
  const line = lineOf(config, 'manage_etc_hosts')
  if (value === 'localhost') {
    const message = '/etc/hosts will hold the name of this machine alone, without localhost'
    report.warning('hosts-replaced', line, message, 'write the file with write_files if you need more in it')
  } else report.error('invalid-value', line, `invalid value ${value}`, 'write localhost, or remove the key')
}

/** The services of CoreOS that install updates and reboot, unless the document brings a unit of that name. */
export const absentUpdateUnits = ({ coreos }: CloudConfig): readonly string[] =>
  ['locksmithd.service', 'update-engine.service'].filter(
    (unit) => !coreos?.units?.some(({ name, content }) => name === unit && content !== undefined),
  )

/** The window of `coreos.locksmith` as fleetd's `reboot_window`; `undefined` if the document has none. */
export function rebootWindowOf({ coreos: { locksmith = {} } = {} }: CloudConfig): Result<string, string> | undefined {
  const [start, length] = [locksmith['window_start'], locksmith['window_length']]
  if (start === undefined && length === undefined) return undefined
  if (start === undefined || length === undefined) return err('set both window-start and window-length')
  const lengthMs = parseGoDuration(`${length}`) ?? 0
  if (lengthMs < 60_000 || lengthMs > 168 * 3_600_000) return err('write a window-length from 1m to 168h')
  // locksmith accepts `4:0` and `004:00`.
  return ok(`${`${start}`.replace(/\d+/g, (digits) => `${Number(digits)}`.padStart(2, '0'))} ${length}`)
}

function checkRebootWindow(config: CloudConfig, line: number, report: FindingReporter): void {
  const window = rebootWindowOf(config)
  if (window?.ok === false) {
    report.warning('unsupported', line, 'with this window, the machine does not reboot by itself', window.error)
  } else if (window !== undefined && config.coreos?.update?.reboot_strategy === undefined) {
    const remedy = 'add “update: {reboot-strategy: etcd-lock}”, unless fleet.conf turns reboots on'
    report.warning('unsupported', line, 'without a reboot-strategy, the machine does not reboot by itself', remedy)
  }
}

function checkUnsupported(config: CloudConfig, { lineOf }: SourcePositions, report: FindingReporter): void {
  const { coreos = {} } = config
  const { update = {}, locksmith = {}, etcd = {}, etcd2, units = [] } = coreos
  const absent = absentUpdateUnits(config)
  const warn = (section: object, key: string, what: string, unit: string): void => {
    if (!absent.includes(unit)) return
    const remedy = 'remove it; update with apt, and fleetd reboots by reboot-strategy or "fleetctl reboot"'
    report.warning('unsupported', lineOf(section, key), `${what} has no effect: there is no ${unit}`, remedy)
  }
  for (const key of Object.keys(locksmith)) {
    if (!key.startsWith('window_')) warn(locksmith, key, key.replaceAll('_', '-'), 'locksmithd.service')
  }
  if (absent.includes('locksmithd.service')) checkRebootWindow(config, lineOf(coreos, 'locksmith'), report)
  for (const key of ['group', 'server'] as const) {
    if (update[key] !== undefined) warn(update, key, key, 'update-engine.service')
  }
  for (const unit of units) {
    if ((unit.command ?? 'stop') !== 'stop' || unit.enable === true) warn(unit, 'name', 'this entry', unit.name ?? '')
  }
  // Without them, the machine would found a cluster of its own instead of joining one.
  for (const key of etcd2 === undefined ? ['peers', 'peers_file'] : []) {
    if (etcd[key] === undefined) continue
    const remedy = 'use discovery, or the section etcd2 with initial-cluster'
    report.warning('unsupported', lineOf(etcd, key), `the store cannot join a cluster by ${key}`, remedy, true)
  }
}
