/** Validates the values of a document and reports each problem at its line. docs/rules/cloud-config.md §11.2, §13. */
import { cleanGoPath, goQuote } from '@cluster/go-text'
import { lintUnit, parseUnitName } from '@cluster/unit-file'
import { type CloudConfig, type DropIn, documentFields, type Fields, type UnitEntry } from './fields.ts'
import type { CloudConfigFinding, Report } from './finding.ts'
import type { ParsedConfig, Places } from './read-config.ts'

export function checkConfig({ config, places }: ParsedConfig, report: Report): void {
  checkAllowed(documentFields, config, places, report)
  checkFiles(config, places, report)
  checkUsers(config, places, report)
  for (const unit of config.coreos?.units ?? []) checkUnit(unit, places, report)
  checkDiscovery(config, places, report)
  checkHosts(config, places, report)
}

type Problem = Omit<CloudConfigFinding, 'line'>

const error = (kind: CloudConfigFinding['kind'], message: string, remedy: string): Problem => ({
  severity: 'error',
  kind,
  message,
  remedy,
})

function checkAllowed(fields: Fields, section: object, places: Places, report: Report): void {
  for (const [key, value] of Object.entries(section)) {
    const field = fields[key]
    if (field?.takes === 'section') checkAllowed(field.fields, value, places, report)
    else if (field?.takes === 'sections') for (const item of value) checkAllowed(field.fields, item, places, report)
    else if (field !== undefined && 'allowed' in field && field.allowed?.pattern.test(value) === false)
      report({
        ...places.of(section, key),
        ...error('invalid-value', `invalid value ${value}`, field.allowed.remedy),
      })
  }
}

function checkFiles({ write_files: files = [] }: CloudConfig, places: Places, report: Report): void {
  for (const file of files) {
    if (cleanGoPath(`/${file.path ?? ''}`) === '/')
      report({
        line: places.lineOf(file),
        ...error('missing-name', 'this file has no path', 'add “path: /…”, indented like the other keys of the file'),
      })
    // YAML tools rewrite 0644 as 420 and 0777 as 511, which are then read as octal (trap 18).
    if (file.permissions === '420' || file.permissions === '511')
      report({
        line: places.of(file, 'permissions').line,
        severity: 'warning',
        kind: 'decimal-mode',
        message: `mode ${file.permissions} looks like 0${Number(file.permissions).toString(8)} in decimal`,
        remedy: `write "0${Number(file.permissions).toString(8)}" in quotes`,
      })
  }
}

function checkUsers({ users = [] }: CloudConfig, places: Places, report: Report): void {
  for (const user of users) {
    const line = places.lineOf(user)
    if (user.name === undefined) report({ line, ...error('missing-name', 'this user has no name', 'add “name: …”') })
    else if (!/^[a-z_][a-z0-9_.-]*\$?$/i.test(user.name))
      report({
        line: places.of(user, 'name').line,
        ...error(
          'invalid-name',
          `${goQuote(user.name)} cannot be the name of a user`,
          'use letters, digits, “_” and “-”',
        ),
      })
    const url = user.coreos_ssh_import_url
    if (url !== undefined && !/^https?:\/\//i.test(url))
      report({
        line: places.of(user, 'coreos_ssh_import_url').line,
        ...error('invalid-value', `invalid value ${url}`, 'write an address that begins with https://'),
      })
  }
}

/** Units of systemd-networkd and udev, which systemd itself does not know. */
export const isNetworkUnit = (name: string): boolean => /\.(network|netdev|link)$/.test(name)

function checkUnit(unit: UnitEntry, places: Places, report: Report): void {
  const { name } = unit
  if (name === undefined) {
    report({ line: places.lineOf(unit), ...error('missing-name', 'this unit has no name', 'add “name: …”') })
    return
  }
  const parsed = parseUnitName(name)
  if (isNetworkUnit(name) ? name.includes('/') : !parsed.ok)
    report({
      line: places.of(unit, 'name').line,
      ...error('invalid-name', `${goQuote(name)} cannot be the name of a unit`, 'write it with its type: web.service'),
    })
  else if (!isNetworkUnit(name)) lintText(unit, name, places, report)
  if (unit.command !== undefined && parsed.ok && parsed.value.kind === 'template')
    report({
      line: places.of(unit, 'command').line,
      ...error('invalid-name', `${name} is a template`, `name an instance: ${name.replace('@', '@1')}`),
    })
  for (const dropIn of unit.drop_ins ?? []) checkDropIn(dropIn, name, places, report)
  if (unit.enable === true && /^(etcd2?|fleet)\.service$/.test(name))
    report({
      line: places.of(unit, 'enable').line,
      severity: 'warning',
      kind: 'starts-unconfigured',
      message: `at the next boot ${name} starts before this document configures it`,
      remedy: 'remove enable, and keep “command: start”',
    })
}

function checkDropIn(dropIn: DropIn, unit: string, places: Places, report: Report): void {
  const { name } = dropIn
  if (name === undefined) {
    const message = `this drop-in of ${unit} has no name`
    report({ line: places.lineOf(dropIn), ...error('missing-name', message, 'add “name: 10-….conf”') })
  } else if (name.includes('/') || !name.endsWith('.conf'))
    report({
      line: places.of(dropIn, 'name').line,
      ...error('invalid-name', `systemd does not read a drop-in named ${goQuote(name)}`, 'end the name in .conf'),
    })
  else if (!isNetworkUnit(unit)) lintText(dropIn, `${unit}.d/${name}`, places, report)
}

/** Lints the text of a unit and reports lint's errors as warnings. */
function lintText(section: UnitEntry | DropIn, path: string, places: Places, report: Report): void {
  if (section.content === undefined) return
  const { line, textLine } = places.of(section, 'content')
  for (const { severity, range, message, remedy } of lintUnit({ path, text: section.content }))
    if (severity === 'error')
      report({
        line: textLine === undefined ? line : textLine + range.start.line - 1,
        severity: 'warning',
        kind: 'unit',
        message: `${path}: ${message}`,
        remedy,
      })
}

function checkDiscovery({ coreos }: CloudConfig, places: Places, report: Report): void {
  const url = coreos?.etcd?.['discovery']
  if (coreos?.etcd === undefined || typeof url !== 'string') return
  const hasPlace = /^(\/|[a-z][a-z0-9+.-]*:)/i.test(url)
  if (hasPlace && !/^[^:/]*:\/\/[^/]*( |\[[^\]/]*(\/|$))/.test(url)) return
  report({
    line: places.of(coreos.etcd, 'discovery').line,
    severity: 'warning',
    kind: 'invalid-value',
    message: 'discovery URL is not valid',
    remedy: 'write the whole address, with https:// and the token',
  })
}

function checkHosts(config: CloudConfig, places: Places, report: Report): void {
  const value = config.manage_etc_hosts
  if (value === undefined) return
  const { line } = places.of(config, 'manage_etc_hosts')
  if (value === 'localhost')
    report({
      line,
      severity: 'warning',
      kind: 'hosts-replaced',
      message: '/etc/hosts will hold the name of this machine alone, without localhost',
      remedy: 'write the file with write_files if you need more in it',
    })
  else report({ line, ...error('invalid-value', `invalid value ${value}`, 'write localhost, or remove the key') })
}
