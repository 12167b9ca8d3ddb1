/** Validates flags and variables and builds the configuration. Bounds: docs/rules/flannel.md §9. Pure. */
import { flagName } from '@cluster/cli'
import type { Secret } from '@cluster/daemon/flags'
import { err, ok, type Result } from '@cluster/prelude'
import { formatIp4, type Ip4, parseIp4 } from '@cluster/subnet'
import type { flags } from './flag-table.ts'
import type { Settings } from './flags.ts'

/** The store's endpoints and credentials. */
export type StoreConfig = {
  readonly endpoints: readonly string[]
  /** Absolute, without a trailing slash. A given one is dropped, because flannel ignores it when it joins paths. */
  readonly prefix: string
  readonly tls: {
    readonly keyFile: string | undefined
    readonly certFile: string | undefined
    readonly caFile: string | undefined
    readonly crlFile: string | undefined
  }
  readonly username: string | undefined
  readonly password: Secret
  readonly passwordFile: string | undefined
}

/** A network in the store, and its subnet file. `name` is absent in single-network mode. */
export type NetworkFile = { readonly name?: string; readonly subnetFile: string }

export const filterModes = ['auto', 'nft', 'iptables'] as const
export type FilterMode = (typeof filterModes)[number]

export const logFormats = ['glog', 'text', 'json', 'journal'] as const
export type LogFormat = (typeof logFormats)[number]

export const leaseLostReactions = ['exit', 'reallocate'] as const
export type LeaseLostReaction = (typeof leaseLostReactions)[number]

export type FlanneldConfig = {
  readonly store: StoreConfig
  readonly networks: readonly NetworkFile[]
  readonly external: {
    readonly names: readonly string[]
    readonly patterns: readonly string[]
    readonly canReach: string | undefined
    readonly waitMs: number
    readonly publicIp: Ip4 | undefined
  }
  readonly isMasquerading: boolean
  readonly isForwarding: boolean
  readonly filter: FilterMode
  readonly filterResyncMs: number
  readonly renewMarginSeconds: number
  readonly onLeaseLost: LeaseLostReaction
  readonly trustsUdpSenders: boolean
  /** The listen address for health checks and metrics. */
  readonly health: { readonly host: string; readonly port: number } | undefined
  readonly logForm: LogFormat
  readonly verbosity: number
  /** Warnings about settings that are valid but suspicious. */
  readonly warnings: readonly string[]
}

/** A one-line error in the configuration, with its remedy. */
export type ConfigError = { readonly message: string; readonly remedy: string }

/** Builds the configuration, or returns its first error. */
export function configOf(settings: Settings): Result<FlanneldConfig, ConfigError> {
  const { values } = settings
  const margin = values.subnetLeaseRenewMargin
  if (margin < 1 || margin > 24 * 60 - 1) {
    return err({
      message: 'Invalid subnet-lease-renew-margin option, out of acceptable range',
      remedy: `${placeOf(settings, 'subnetLeaseRenewMargin')} is ${margin}: expected minutes from 1 to 1439`,
    })
  }
  const resync = inRange(settings, 'iptablesResync', 1, 86_400)
  if (!resync.ok) return resync
  const wait = inRange(settings, 'ifaceWait', 0, 86_400)
  if (!wait.ok) return wait
  const port = inRange(settings, 'healthzPort', 0, 65_535)
  if (!port.ok) return port
  const filter = oneOf(settings, 'filter', filterModes)
  if (!filter.ok) return filter
  const logForm = oneOf(settings, 'logFormat', logFormats)
  if (!logForm.ok) return logForm
  const onLeaseLost = oneOf(settings, 'leaseLost', leaseLostReactions)
  if (!onLeaseLost.ok) return onLeaseLost
  const networks = networkFilesOf(settings)
  if (!networks.ok) return networks
  const store = storeConfigOf(settings)
  if (!store.ok) return store
  const publicText = values.publicIp
  const publicIp = publicText === '' ? undefined : parseIp4(publicText)
  if (publicText !== '' && publicIp === undefined) {
    return err({
      message: `invalid public IP address: ${publicText}`,
      remedy: `${placeOf(settings, 'publicIp')}: expected an IPv4 address such as 10.0.0.11`,
    })
  }
  return ok({
    store: store.value,
    networks: networks.value,
    external: {
      names: filled(values.iface),
      patterns: filled(values.ifaceRegex),
      canReach: unlessEmpty(values.ifaceCanReach),
      waitMs: wait.value * 1000,
      publicIp,
    },
    isMasquerading: values.ipMasq,
    isForwarding: values.iptablesForwardRules,
    filter: filter.value,
    filterResyncMs: resync.value * 1000,
    renewMarginSeconds: margin * 60,
    onLeaseLost: onLeaseLost.value,
    trustsUdpSenders: values.udpTrustSenders,
    health: port.value === 0 ? undefined : { host: values.healthzIp, port: port.value },
    logForm: logForm.value,
    verbosity: values.v,
    warnings: warningsOf(settings, publicIp),
  })
}

/** The flag or the variable that a value comes from. */
function placeOf({ sources }: Settings, name: keyof typeof flags): string {
  const source = sources[name]
  return source.kind === 'environment' ? source.variable : `--${flagName(name)}`
}

/** Drops empty names: a unit file passes `--iface=` when its variable is unset. */
const filled = (texts: readonly string[]): readonly string[] => texts.filter((text) => text !== '')

function inRange(
  settings: Settings,
  name: 'iptablesResync' | 'ifaceWait' | 'healthzPort',
  min: number,
  max: number,
): Result<number, ConfigError> {
  const value = settings.values[name]
  if (value >= min && value <= max) return ok(value)
  return err({ message: `${placeOf(settings, name)} is ${value}`, remedy: `expected a number from ${min} to ${max}` })
}

function oneOf<Word extends string>(
  settings: Settings,
  name: 'filter' | 'logFormat' | 'leaseLost',
  words: readonly Word[],
): Result<Word, ConfigError> {
  const text = settings.values[name]
  const found = words.find((word) => word === text)
  if (found !== undefined) return ok(found)
  return err({
    message: `${placeOf(settings, name)} is ${JSON.stringify(text)}`,
    remedy: `expected one of ${words.join(', ')}`,
  })
}

/** Returns the selected networks, each with its subnet file. */
export function networkFilesOf(settings: Settings): Result<readonly NetworkFile[], ConfigError> {
  const { values } = settings
  const names = filled(values.networks)
  if (names.length === 0) return ok([{ subnetFile: values.subnetFile }])
  const wrong = names.find((name) => !/^[\w.-]+$/.test(name) || name === '.' || name === '..')
  if (wrong !== undefined) {
    return err({
      message: `${placeOf(settings, 'networks')}: ${JSON.stringify(wrong)} is not a valid network name`,
      remedy: 'use only letters, digits, dots, dashes and underscores',
    })
  }
  const twice = names.find((name, index) => names.indexOf(name) !== index)
  if (twice !== undefined) {
    return err({ message: `${placeOf(settings, 'networks')} names ${twice} twice`, remedy: 'name each network once' })
  }
  const folder = values.subnetDir.replace(/\/+$/, '')
  return ok(names.map((name) => ({ name, subnetFile: `${folder}/${name}.env` })))
}

/** Builds the store's part of the configuration. */
export function storeConfigOf(settings: Settings): Result<StoreConfig, ConfigError> {
  const { values } = settings
  const prefix = `/${values.etcdPrefix
    .split('/')
    .filter((part) => part !== '')
    .join('/')}`
  const username = unlessEmpty(values.etcdUsername)
  const [password, passwordFile] = [values.etcdPassword, unlessEmpty(values.etcdPasswordFile)]
  if (!password.isEmpty && passwordFile !== undefined) {
    return err({
      message: `${placeOf(settings, 'etcdPassword')} and ${placeOf(settings, 'etcdPasswordFile')} cannot be used together`,
      remedy: 'remove one of them',
    })
  }
  if (username === undefined && (!password.isEmpty || passwordFile !== undefined)) {
    return err({ message: 'a password is set for the store, but no user', remedy: 'set the user with --etcd-username' })
  }
  const endpoints = values.etcdEndpoints
  const wrong = endpoints.find((endpoint) => !/^https?:\/\/[^/\s]+\/*$/.test(endpoint))
  if (wrong !== undefined) {
    return err({
      message: `${placeOf(settings, 'etcdEndpoints')}: ${JSON.stringify(wrong)} is not a valid address`,
      remedy: 'expected http://HOST:PORT or https://HOST:PORT, comma separated, without spaces',
    })
  }
  return ok({
    endpoints,
    prefix,
    tls: {
      keyFile: unlessEmpty(values.etcdKeyfile),
      certFile: unlessEmpty(values.etcdCertfile),
      caFile: unlessEmpty(values.etcdCafile),
      crlFile: unlessEmpty(values.etcdCrlfile),
    },
    username,
    password,
    passwordFile,
  })
}

function warningsOf(settings: Settings, publicIp: Ip4 | undefined): readonly string[] {
  const { values } = settings
  const isTlsGiven = `${values.etcdKeyfile}${values.etcdCertfile}${values.etcdCafile}` !== ''
  const isPlain = values.etcdEndpoints.every((endpoint) => endpoint.startsWith('http:'))
  return [
    ...(!values.etcdPassword.isEmpty && placeOf(settings, 'etcdPassword').startsWith('--')
      ? [
          'every user of this machine can read --etcd-password; use FLANNELD_ETCD_PASSWORD or --etcd-password-file instead',
        ]
      : []),
    ...(isTlsGiven && isPlain ? ['TLS files are given, but no endpoint of --etcd-endpoints begins with https:'] : []),
    ...(filled(values.networks).length > 0 && settings.sources.subnetFile.kind !== 'default'
      ? [`${placeOf(settings, 'subnetFile')} has no effect with --networks; see --subnet-dir`]
      : []),
    ...(values.publicIpv6 !== ''
      ? [`${placeOf(settings, 'publicIpv6')} has no effect: flanneld supports only IPv4`]
      : []),
    ...(publicIp !== undefined && filled(values.iface).length === 0 && filled(values.ifaceRegex).length === 0
      ? [
          `other machines will send to ${formatIp4(publicIp)}, even if the interface of the default route has another address`,
        ]
      : []),
  ]
}

const unlessEmpty = (text: string): string | undefined => (text === '' ? undefined : text)
