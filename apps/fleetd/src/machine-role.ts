/** Detects whether this machine has the agent role. An agent may write only its own store keys (docs/security.md). */

import { readTlsFiles } from '@cluster/http'
import { readCertificate, readCertificateRole } from '@cluster/pki'
import { badConfigError, type FleetdConfig } from './config.ts'

/**
 * The role comes from the client certificate for the store. Without `trust_dir` the store may not enforce roles, so
 * `disable_engine` must be set too.
 *
 * @throws DaemonError `daemon/bad-config` if an agent is configured as a server; HttpError `http/tls-file`
 */
export async function hasAgentRole(config: FleetdConfig): Promise<boolean> {
  const { etcdCertfile: certFile, etcdKeyfile: keyFile } = config
  if (certFile === '' || keyFile === '' || (config.trustDir === '' && !config.disableEngine)) return false
  const { cert = '' } = await readTlsFiles({ certFile, keyFile })
  if (readCertificateRole(readCertificate(cert))?.role !== 'agent') return false
  const servesApi = config.apiCertfile === certFile && config.listen.some((one) => one.startsWith('https:'))
  const setting = config.storeDir !== '' ? 'store_dir' : servesApi ? 'listen with https://' : undefined
  if (setting === undefined) return true
  const hint = 'remove the setting; to keep the store, then paste the line of "fleetctl token create --store" here'
  throw badConfigError(`${setting} cannot be used: ${certFile} is the certificate of an agent`, hint)
}
