/** Generates configuration files and drop-ins from the `coreos` section. docs/rules/cloud-config.md §5.2, §9. */
import { goQuote } from '@cluster/go-text'
import { addressEnvVariable, addressPlaceholders, type MachineAddresses } from './addresses.ts'
import { type CloudConfig, cloudConfigSchema, type ScalarFieldSchema } from './fields.ts'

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

/** The drop-in with `Environment=` lines for each service that the `coreos` section configures. */
export function serviceDropIns(coreos: Coreos): readonly { readonly unit: string; readonly text: string }[] {
  const { etcd, etcd2, fleet, locksmith } = cloudConfigSchema.coreos.fields
  return [
    { unit: 'etcd.service', variables: variablesOf(etcd.fields, coreos.etcd) },
    { unit: 'etcd2.service', variables: variablesOf(etcd2.fields, coreos.etcd2) },
    { unit: 'fleet.service', variables: variablesOf(fleet.fields, coreos.fleet) },
    { unit: 'locksmithd.service', variables: variablesOf(locksmith.fields, coreos.locksmith) },
  ]
    .filter(({ variables }) => variables.length > 0)
    .map(({ unit, variables }) => ({ unit, text: `[Service]\n${variables.map(environmentLine).join('')}` }))
}

/** Escapes quotes, backslashes and newlines, but not `%`: systemd must still expand specifiers such as `%m`. */
const environmentLine = (variable: string): string =>
  `Environment="${variable.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n')}"\n`

export const renderFlannelOptionsEnv = (coreos: Coreos): string =>
  variablesOf(cloudConfigSchema.coreos.fields.flannel.fields, coreos.flannel).join('\n')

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
