/** Generates configuration files and drop-ins from the `coreos` section. docs/rules/cloud-config.md §5.2, §9. */
import { goQuote } from '@cluster/go-text'
import { addressEnvVariable, addressPlaceholders, type MachineAddresses } from './addresses.ts'
import { type CloudConfig, cloudConfigSchema, type ScalarFieldSchema } from './fields.ts'
import { isSecretVariable } from './secrets.ts'

type Coreos = NonNullable<CloudConfig['coreos']>

/** `NAME=value` for each value that is set, in the order of the fields. */
function variablesOf(
  fields: { readonly [key: string]: ScalarFieldSchema },
  section: { readonly [key: string]: string | number | boolean | undefined } = {},
): readonly string[] {
  return Object.entries(fields).flatMap(([key, { takes, variable }]) => {
    const value = section[key]
    if (value === undefined) return []
    return [`${variable}=${takes === 'number' && typeof value === 'number' ? renderNumber(value) : value}`]
  })
}

/** Formats a number like Go's `%v` for a float64: the fewest digits, with an exponent below 1e-4 and from 1e+06 on. */
function renderNumber(value: number): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? 'NaN' : value > 0 ? '+Inf' : '-Inf'
  const [digits = '', exponent = ''] = value.toExponential().split('e')
  const power = Number(exponent)
  if (power >= -4 && power < 6) return String(value)
  return `${digits}e${power < 0 ? '-' : '+'}${String(Math.abs(power)).padStart(2, '0')}`
}

export const dropInDirectory = (unit: string): string => `/run/systemd/system/${unit}.d`

/** The `EnvironmentFile=` with a service's secrets. `systemctl show` tells `Environment=` to every user. */
export const secretsFileOf = (unit: string): string => `/run/coreos-cloudinit/${unit}.env`

export type ServiceSettings = {
  readonly unit: string
  readonly dropIn: string
  /** The text of the file `secretsFileOf(unit)`; empty if the service has no secrets. */
  readonly secrets: string
}

/** The settings of each service that the `coreos` section configures. */
export function serviceSettings(coreos: Coreos): readonly ServiceSettings[] {
  const { etcd, etcd2, fleet, locksmith } = cloudConfigSchema.coreos.fields
  return [
    { unit: 'etcd.service', variables: variablesOf(etcd.fields, coreos.etcd) },
    { unit: 'etcd2.service', variables: variablesOf(etcd2.fields, coreos.etcd2) },
    { unit: 'fleet.service', variables: variablesOf(fleet.fields, coreos.fleet) },
    { unit: 'locksmithd.service', variables: variablesOf(locksmith.fields, coreos.locksmith) },
  ]
    .filter(({ variables }) => variables.length > 0)
    .map(({ unit, variables }) => {
      const secrets = textOf(variables.filter(isSecretVariable).map(environmentFileLine))
      const lines = variables.filter((variable) => !isSecretVariable(variable)).map(environmentLine)
      if (secrets !== '') lines.push(`EnvironmentFile=${secretsFileOf(unit)}\n`)
      return { unit, dropIn: `[Service]\n${lines.join('')}`, secrets }
    })
}

/** Escapes quotes, backslashes and newlines, but not `%`: systemd must still expand specifiers such as `%m`. */
export const environmentLine = (variable: string): string =>
  `Environment="${variable.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n')}"\n`

/** Quotes a value that systemd would otherwise change when it reads an `EnvironmentFile=`. */
function environmentFileLine(variable: string): string {
  const at = variable.indexOf('=') + 1
  const value = variable.slice(at)
  return /["'\\\n\r]|^\s|\s$/.test(value) ? `${variable.slice(0, at)}"${value.replace(/["\\]/g, '\\$&')}"` : variable
}

export const renderFlannelOptionsEnv = (coreos: Coreos): string =>
  variablesOf(cloudConfigSchema.coreos.fields.flannel.fields, coreos.flannel).map(environmentFileLine).join('\n')

export const renderOemRelease = (oem: NonNullable<Coreos['oem']>): string =>
  [
    `ID=${oem.id ?? ''}`,
    `VERSION_ID=${oem.version_id ?? ''}`,
    `NAME=${goQuote(oem.name ?? '')}`,
    `HOME_URL=${goQuote(oem.home_url ?? '')}`,
    `BUG_REPORT_URL=${goQuote(oem.bug_report_url ?? '')}`,
    '',
  ].join('\n')

/** Merges the settings of `coreos.update` into the existing text of /etc/coreos/update.conf. */
export function renderUpdateConf(update: NonNullable<Coreos['update']>, before: string): string {
  const left = new Map(
    Object.entries({ GROUP: update.group, REBOOT_STRATEGY: update.reboot_strategy, SERVER: update.server }).filter(
      ([, value]) => value !== undefined,
    ),
  )
  const lines = linesOf(before).map((line) => {
    const name = [...left.keys()].find((key) => line.startsWith(key))
    if (name === undefined) return line
    const value = left.get(name)
    left.delete(name)
    return `${name}=${value}`
  })
  return textOf([...lines, ...[...left].map(([name, value]) => `${name}=${value}`)])
}

/** The text of /etc/environment with the addresses that are known; `undefined` if there is nothing to change. */
export function renderEtcEnvironment(addresses: MachineAddresses, before: string): string | undefined {
  const lines = [...linesOf(before)]
  const known = addressPlaceholders.filter((name) => (addresses[name] ?? '') !== '')
  if (known.length === 0) return undefined
  for (const name of known) {
    const variable = `${addressEnvVariable(name)}=`
    const at = lines.findIndex((line) => line.startsWith(variable))
    lines.splice(at < 0 ? lines.length : at, 1, `${variable}${addresses[name]}`)
  }
  const text = textOf(lines)
  return text === before ? undefined : text
}

const linesOf = (text: string): readonly string[] => (text === '' ? [] : text.replace(/\r?\n$/, '').split(/\r?\n/))

const textOf = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('')
