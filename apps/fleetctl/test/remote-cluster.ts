/** Three real daemons in this process, each with the API on a TLS port, and a laptop with its own configuration directory. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { getHeader, type Handler, type HttpListener, serve } from '@cluster/http'
import {
  type Authority,
  createAuthority,
  createKey,
  createRevocationList,
  issueCertificate,
  renderKey,
} from '@cluster/pki'
import { joinPem } from '@cluster/pki/internal'
import { createHandle } from '@cluster/prelude'
import { createTestCluster } from '@cluster/testing/internal'
import { onTestFinished } from 'vitest'
import { openFleetClient } from '../src/open-fleet.ts'
import { createComputer, type FleetctlOptions, fleetctlWith } from './run-fleetctl.ts'

const host = '127.0.0.1'

/** A member's API port. `requests` has the path and `Authorization` header of each request; `intercept` may answer instead. */
export type Port = {
  readonly machineId: string
  readonly url: string
  readonly serial: string
  readonly requests: string[]
  intercept?: ((...request: Parameters<Handler>) => ReturnType<Handler> | undefined) | undefined
  readonly close: () => Promise<void>
}

/** The cluster ends with the test. Tests change `state` to change what the members tell their clients. */
export async function openRemoteCluster(idPrefix = 'a') {
  const authority = await createAuthority({ subject: `cluster ${idPrefix}` })
  const state = { authorities: [authority], revoked: [] as string[], ports: [] as Port[] }
  const clusterInfo = async () => {
    const revoked = state.revoked.map((serial) => [serial, {}] as const)
    return {
      members: state.ports.map(({ machineId, url }) => ({ machineId, url })),
      authorities: joinPem(state.authorities.map(({ certificate }) => certificate)),
      revocationLists: joinPem(
        await Promise.all(state.authorities.map((one) => createRevocationList(one, { revoked }))),
      ),
    }
  }
  const machines = [1, 2, 3].map((at) => ({ id: `${idPrefix}${at}`.padEnd(32, '0'), ports: { clusterInfo } }))
  const cluster = await createTestCluster({ machines })
  const listeners: HttpListener[] = []
  onTestFinished(async () => {
    await Promise.all(listeners.map((listener) => listener.close(0)))
    await cluster.close()
  })

  /** Serves a machine's API with a certificate from `issuer`. The chain presents `shown`. */
  const listen = async (index: number, issuer: Authority, { port = 0, shown = issuer } = {}): Promise<Port> => {
    const { id, fleet } = cluster.machine(index)
    const key = await createKey()
    const certificate = await issueCertificate(issuer, { profile: 'server', subject: id, key, names: [host] })
    const handler: Handler = (request) => {
      opened.requests.push(`${request.path} ${getHeader(request.headers, 'Authorization') ?? ''}`)
      return opened.intercept?.(request) ?? fleet().api(request)
    }
    const tls = { key: renderKey(key), cert: joinPem([certificate, shown.certificate]) }
    const listener = await serve(handler, { listen: { kind: 'tcp', host, port }, tls })
    listeners.push(listener)
    const close = () => listener.close(0)
    const opened: Port = { machineId: id, url: listener.url, serial: certificate.serial, requests: [], close }
    return opened
  }
  const ports = await Promise.all([listen(0, authority), listen(1, authority), listen(2, authority)])
  state.ports = [...ports]

  /** Serves the same addresses with certificates from another CA. */
  const reissue = async (issuer: Authority, shown = issuer): Promise<void> => {
    for (const [index, { url, close }] of state.ports.entries()) {
      await close()
      state.ports[index] = await listen(index, issuer, { port: Number(new URL(url).port), shown })
    }
  }
  const passTime = (ms: number) => cluster.clock.advance(ms)
  /** Runs fleetctl as root on a member. */
  const onMember = (...argv: string[]) => {
    const openFleet = async () => ({ ...cluster.client, ...createHandle(() => undefined) })
    return fleetctlWith({ ...createComputer(), openFleet }, argv, { passTime })
  }
  const loginLine = async (...argv: string[]) => (await onMember('auth', 'login-line', ...argv)).stdout
  return { cluster, authority, state, ports, listen, reissue, passTime, onMember, loginLine }
}

/** A computer outside the cluster. Its directory is removed when the test ends. */
export function createLaptop(passTime: (ms: number) => Promise<void>) {
  const directory = mkdtempSync(join(tmpdir(), 'fleetctl-laptop-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const computer = { ...createComputer(), machineId: undefined, openFleet: openFleetClient }
  const run = (line: string, { env, ...options }: FleetctlOptions = {}) =>
    fleetctlWith(computer, line.split(' '), { ...options, env: { XDG_CONFIG_HOME: directory, ...env }, passTime })
  return { run, files: computer.files, directory, path: join(directory, 'fleetctl', 'contexts.json') }
}
