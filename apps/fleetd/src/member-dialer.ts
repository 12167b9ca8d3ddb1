/** Opens this machine's connections to the members, for streams and large files. This file is loaded only when `trust_dir` is set. */
import { stat } from 'node:fs/promises'
import type { FleetOptions, LargeFileOptions } from '@cluster/fleet'
import { linkPath } from '@cluster/fleet'
import { createHttpClient, HttpError, readReloadableTlsFiles } from '@cluster/http'
import { resolveTrustDirectoryPaths, siblingUrl } from '@cluster/trust'
import type { FleetdConfig } from './config.ts'
import type { LifecycleAndLoggers } from './listeners.ts'
import type { TrustStoreParts } from './trust.ts'

type Store = Pick<TrustStoreParts, 'listPeers'> & { readonly upstream: { readonly endpoints: () => readonly string[] } }

/** @throws HttpError `http/tls-file` */
export async function openMemberDialer(
  { trustDir }: FleetdConfig,
  { listPeers, upstream }: Store,
  { machine, sourceAddress }: { readonly machine: string; readonly sourceAddress: string | undefined },
  { onClose, signal: stopping }: LifecycleAndLoggers,
): Promise<NonNullable<FleetOptions['memberDialer']> & Pick<NonNullable<LargeFileOptions['peers']>, 'get'>> {
  const { certFile, keyFile, caFile, crlFile } = resolveTrustDirectoryPaths(trustDir)
  const openClient = async () =>
    createHttpClient({
      tls: { ...(await readReloadableTlsFiles({ certFile, keyFile, caFile, crlFile })), sourceAddress },
    })
  const client = await openClient()
  onClose('streams', () => client.close())
  const changedAtMs = async () => (await stat(certFile)).mtimeMs
  let presentedMs = await changedAtMs()
  /** A member ends a link when its certificate expires, unless it has seen the renewed one on any connection. */
  async function presentRenewedCertificate(urls: readonly string[]): Promise<void> {
    const renewedMs = await changedAtMs()
    if (renewedMs === presentedMs) return
    // A new client has the files as they are now, whereas `client` may have looked at them just before the renewal.
    await using renewed = await openClient()
    presentedMs = renewedMs
    await Promise.allSettled(
      urls.map(async (url) => (await renewed.fetch({ url: url + linkPath, signal: stopping })).discard()),
    )
  }
  return {
    async listMembers() {
      const others = (await listPeers?.())?.filter(({ name }) => name !== machine)
      const urls =
        others?.flatMap(({ peerUrls }) => peerUrls.slice(0, 1).map((url) => siblingUrl(url, 'peer', 'join'))) ??
        upstream.endpoints().map((url) => siblingUrl(url, 'client', 'join'))
      // Without TLS, anybody could pose as a member.
      const secure = urls.filter((url) => url.startsWith('https://'))
      presentRenewedCertificate(secure).catch(() => undefined)
      return secure
    },
    // A member hashes its copy before it answers.
    get: (url, headers, signal) =>
      client.fetch({ url, headers, signal, timeToConnectMs: 5000, timeToHeadersMs: 60_000 }),
    async connect(url, signal) {
      const { socket, status, discard } = await client.fetch({ url, isWebSocket: true, signal })
      if (socket !== undefined) return socket
      discard()
      throw new HttpError('http/invalid-answer', `the member answers with HTTP ${status}`)
    },
  }
}
