/** Validates flags and environment variables (ranges: docs/rules/flannel.md §9) and builds the configuration. Pure. */

import { flagName } from '@cluster/cli'
import { type Ip4, parseIp4 } from '@cluster/subnet'
import { findSourceNetworkProblem, formatIp4 } from '@cluster/subnet/internal'
import { usageError } from './errors.ts'
import type { daemonFlags } from './flag-table.ts'
import type { FlanneldFlagValues } from './flags.ts'

/** The store's endpoints and credentials. */
export type StoreConfig = ReturnType<typeof buildStoreConfig>

/** A network in the store, and its subnet file. `name` is absent in single-network mode. */
export type NetworkSubnetFile = { readonly name?: string; readonly subnetFile: string }

export type FlanneldConfig = ReturnType<typeof buildFlanneldConfig>

/** Builds the configuration. @throws FlanneldError `flanneld/usage` for the first invalid setting */
export function buildFlanneldConfig(settings: FlanneldFlagValues) {
  const { values } = settings
  const inRange = (name: 'iptablesResync' | 'ifaceWait' | 'healthzPort', min: number, max: number): number => {
    if (values[name] >= min && values[name] <= max) return values[name]
    throw usageError(`${placeOf(settings, name)} is ${values[name]}`, `expected a number from ${min} to ${max}`)
  }
  const oneOf = <Word extends string>(name: 'filter' | 'logFormat' | 'leaseLost', words: readonly Word[]): Word => {
    const found = words.find((word) => word === values[name])
    if (found !== undefined) return found
    const message = `${placeOf(settings, name)} is ${JSON.stringify(values[name])}`
    throw usageError(message, `expected one of ${words.join(', ')}`)
  }
  const margin = values.subnetLeaseRenewMargin
  if (margin < 1 || margin > 24 * 60 - 1) {
    const hint = `${placeOf(settings, 'subnetLeaseRenewMargin')} is ${margin}: expected minutes from 1 to 1439`
    throw usageError('Invalid subnet-lease-renew-margin option, out of acceptable range', hint)
  }
  const sourceProblem = findSourceNetworkProblem(values.allowFrom)
  if (sourceProblem !== undefined) throw usageError(`${placeOf(settings, 'allowFrom')} is not valid`, sourceProblem)
  const filterResyncMs = inRange('iptablesResync', 1, 86_400) * 1000
  const waitMs = inRange('ifaceWait', 0, 86_400) * 1000
  const port = inRange('healthzPort', 0, 65_535)
  const namesInterface = filled([...values.iface, ...values.ifaceRegex, values.ifaceCanReach]).length > 0
  const followsCluster = !namesInterface && settings.sources.etcdEndpoints.kind === 'default'
  return {
    filter: oneOf('filter', ['auto', 'nft', 'iptables']),
    logForm: oneOf('logFormat', ['glog', 'text', 'json', 'journal']),
    onLeaseLost: oneOf('leaseLost', ['exit', 'reallocate']),
    networks: listNetworkSubnetFiles(settings),
    store: buildStoreConfig(settings),
    external: {
      names: filled(values.iface),
      patterns: filled(values.ifaceRegex),
      canReach: unlessEmpty(values.ifaceCanReach),
      /** The files of the machine's fleetd. If it has joined a cluster, that address chooses the interface. */
      trustDir: followsCluster ? '/var/lib/fleet/trust' : undefined,
      waitMs,
      publicIp: publicIpOf(settings),
    },
    isMasquerading: values.ipMasq,
    isForwarding: values.iptablesForwardRules,
    allowFrom: values.allowFrom,
    filterResyncMs,
    renewMarginSeconds: margin * 60,
    trustsUdpSenders: values.udpTrustSenders,
    /** The listen address for health checks and metrics. */
    health: port === 0 ? undefined : { host: values.healthzIp, port },
    verbosity: values.v,
    /** Warnings about settings that are valid but suspicious. */
    warnings: warningsOf(settings),
  }
}

function publicIpOf(settings: FlanneldFlagValues): Ip4 | undefined {
  const text = settings.values.publicIp
  const publicIp = parseIp4(text)
  if (text === '' || publicIp !== undefined) return publicIp
  const hint = `${placeOf(settings, 'publicIp')}: expected an IPv4 address such as 10.0.0.11`
  throw usageError(`invalid public IP address: ${text}`, hint)
}

/** Names the flag or environment variable that set a value, for error messages. */
function placeOf({ sources }: FlanneldFlagValues, name: keyof typeof daemonFlags): string {
  const source = sources[name]
  return source.kind === 'environment' ? source.variable : `--${flagName(name)}`
}

/** Drops empty names: a unit file passes `--iface=` when its variable is unset. */
const filled = (texts: readonly string[]): readonly string[] => texts.filter((text) => text !== '')

/** Returns the selected networks, each with its subnet file. Throws as `buildFlanneldConfig`. */
export function listNetworkSubnetFiles(settings: FlanneldFlagValues): readonly NetworkSubnetFile[] {
  const { values } = settings
  const [names, place] = [filled(values.networks), placeOf(settings, 'networks')]
  if (names.length === 0) return [{ subnetFile: values.subnetFile }]
  const wrong = names.find((name) => !/^[\w.-]+$/.test(name) || name === '.' || name === '..')
  if (wrong !== undefined) {
    const hint = 'use only letters, digits, dots, dashes and underscores'
    throw usageError(`${place}: ${JSON.stringify(wrong)} is not a valid network name`, hint)
  }
  const twice = names.find((name, index) => names.indexOf(name) !== index)
  if (twice !== undefined) throw usageError(`${place} names ${twice} twice`, 'name each network once')
  const folder = values.subnetDir.replace(/\/+$/, '')
  return names.map((name) => ({ name, subnetFile: `${folder}/${name}.env` }))
}

/** Builds the store's part of the configuration. Throws as `buildFlanneldConfig`. */
export function buildStoreConfig(settings: FlanneldFlagValues) {
  const { values } = settings
  const username = unlessEmpty(values.etcdUsername)
  const [password, passwordFile] = [values.etcdPassword, unlessEmpty(values.etcdPasswordFile)]
  if (!password.isEmpty && passwordFile !== undefined) {
    const both = `${placeOf(settings, 'etcdPassword')} and ${placeOf(settings, 'etcdPasswordFile')}`
    throw usageError(`${both} cannot be used together`, 'remove one of them')
  }
  if (username === undefined && (!password.isEmpty || passwordFile !== undefined)) {
    throw usageError('a password is set for the store, but no user', 'set the user with --etcd-username')
  }
  const endpoints = values.etcdEndpoints
  const wrong = endpoints.find((endpoint) => !/^(v[23]\+)?(https?:\/\/[^/\s]+\/*|unix:\/\/\/\S+)$/.test(endpoint))
  if (wrong !== undefined) {
    const hint = 'expected http://HOST:PORT or https://HOST:PORT, comma separated, without spaces'
    throw usageError(`${placeOf(settings, 'etcdEndpoints')}: ${JSON.stringify(wrong)} is not a valid address`, hint)
  }
  // Drop trailing and doubled slashes, because flannel ignores them when it joins paths.
  const prefix = `/${filled(values.etcdPrefix.split('/')).join('/')}`
  const tls = {
    keyFile: unlessEmpty(values.etcdKeyfile),
    certFile: unlessEmpty(values.etcdCertfile),
    caFile: unlessEmpty(values.etcdCafile),
    crlFile: unlessEmpty(values.etcdCrlfile),
  }
  const usesLocalStore = settings.sources.etcdEndpoints.kind === 'default'
  return { endpoints, usesLocalStore, prefix, tls, username, password, passwordFile }
}

function warningsOf(settings: FlanneldFlagValues): readonly string[] {
  const publicIp = publicIpOf(settings)
  const { values } = settings
  const isTlsGiven = `${values.etcdKeyfile}${values.etcdCertfile}${values.etcdCafile}` !== ''
  const isPlain = values.etcdEndpoints.every((endpoint) => !endpoint.includes('https:'))
  return [
    !values.etcdPassword.isEmpty &&
      placeOf(settings, 'etcdPassword').startsWith('--') &&
      'every user of this machine can read --etcd-password; use FLANNELD_ETCD_PASSWORD or --etcd-password-file instead',
    isTlsGiven && isPlain && 'TLS files are given, but no endpoint of --etcd-endpoints begins with https:',
    filled(values.networks).length > 0 &&
      settings.sources.subnetFile.kind !== 'default' &&
      `${placeOf(settings, 'subnetFile')} has no effect with --networks; see --subnet-dir`,
    values.publicIpv6 !== '' && `${placeOf(settings, 'publicIpv6')} has no effect: flanneld supports only IPv4`,
    publicIp !== undefined &&
      filled([...values.iface, ...values.ifaceRegex]).length === 0 &&
      `other machines will send to ${formatIp4(publicIp)}, even if the interface of the default route has another address`,
  ].filter((warning) => warning !== false)
}

const unlessEmpty = (text: string): string | undefined => (text === '' ? undefined : text)
