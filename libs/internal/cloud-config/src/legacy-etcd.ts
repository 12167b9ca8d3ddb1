/**
 * Makes `coreos.etcd`, the section of etcd 0.4, configure the store. On CoreOS, etcd.service and etcd2.service were two
 * programs; here they are two names of one unit, which takes the settings of etcd 2.
 */
import type { CloudConfig } from './fields.ts'
import { dropInDirectory, environmentLine, secretsFileOf } from './generated-files.ts'
import type { ProvisioningStep } from './step.ts'

type EtcdSection = NonNullable<NonNullable<CloudConfig['coreos']>['etcd']>

/** Adds a drop-in with the addresses as URLs. Of a document with both sections, only that of the started unit is kept. */
export function adaptLegacyEtcd(
  steps: readonly ProvisioningStep[],
  { coreos: { etcd, etcd2 } = {} }: CloudConfig,
): readonly ProvisioningStep[] {
  if (etcd === undefined) return steps
  const isStarted = (unit: string): boolean =>
    steps.some((step) => step.kind === 'command-unit' && step.unit === unit && step.command !== 'stop')
  const isSettingsOf = (unit: string, step: ProvisioningStep): boolean =>
    step.kind === 'write-file' &&
    [`${dropInDirectory(unit)}/20-cloudinit.conf`, secretsFileOf(unit)].includes(step.path)
  if (etcd2 !== undefined && (isStarted('etcd2.service') || !isStarted('etcd.service'))) {
    return steps.filter((step) => !isSettingsOf('etcd.service', step))
  }
  const kept = steps.filter((step) => !isSettingsOf('etcd2.service', step))
  const variables = urlVariables(etcd)
  if (variables.length === 0) return kept
  return kept.toSpliced(kept.findLastIndex((step) => isSettingsOf('etcd.service', step)) + 1, 0, {
    kind: 'write-file',
    // Sorts before 20-cloudinit.conf, so that URLs which the document gives itself take precedence.
    path: `${dropInDirectory('etcd.service')}/19-cloudinit-urls.conf`,
    text: `[Service]\n${variables.map(environmentLine).join('')}`,
    mode: 0o644,
  })
}

/** etcd 0.4 advertises `addr`, and listens on `bind_addr` or else on that port of all interfaces. So does `peer_addr`. */
function urlVariables(etcd: EtcdSection): readonly string[] {
  const urlsOf = (prefix: '' | 'peer_') => {
    const scheme = etcd[`${prefix}cert_file`] === undefined ? 'http' : 'https'
    const [advertised, bound] = [etcd[`${prefix}addr`], etcd[`${prefix}bind_addr`]].map((address) =>
      address?.toString().replace(/^https?:\/\//, ''),
    )
    const port = /:\d+$/.exec(advertised ?? '')?.[0] ?? (prefix === '' ? ':4001' : ':7001')
    const url = (address: string): string => `${scheme}://${address}${/:\d+$/.test(address) ? '' : port}`
    if (advertised === undefined && bound === undefined) return undefined
    return { advertise: url(advertised ?? '127.0.0.1'), listen: url(bound ?? '0.0.0.0') }
  }
  const [client, peer] = [urlsOf(''), urlsOf('peer_')]
  // fleetd looks for the store at port 2379. With TLS, a plain port would let every local user past the certificates.
  const local = client?.listen.startsWith('http:') && !client.listen.endsWith(':2379') ? ',http://127.0.0.1:2379' : ''
  const isAlone = ['discovery', 'discovery_srv', 'initial_cluster'].every((key) => etcd[key] === undefined)
  return [
    ...(client
      ? [`ETCD_ADVERTISE_CLIENT_URLS=${client.advertise}`, `ETCD_LISTEN_CLIENT_URLS=${client.listen}${local}`]
      : []),
    ...(peer ? [`ETCD_INITIAL_ADVERTISE_PEER_URLS=${peer.advertise}`, `ETCD_LISTEN_PEER_URLS=${peer.listen}`] : []),
    ...(peer && isAlone ? [`ETCD_INITIAL_CLUSTER=${etcd['name'] ?? '%m'}=${peer.advertise}`] : []),
  ]
}
