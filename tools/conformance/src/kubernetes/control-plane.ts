/** An unmodified Kubernetes control plane on a store, and a small client of its API. It needs no kubelet. */
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { Agent, request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { freePort } from '@cluster/testing/support/free-port'
import { missingPrograms, type OtherProgram, startOtherProgram, waitUntil } from '../other-programs.ts'

/** The fields of Kubernetes' objects and lists that the workload reads. */
export type KubeObject = {
  readonly reason?: string
  readonly metadata: {
    readonly name: string
    readonly resourceVersion: string
    readonly continue?: string
    readonly annotations?: Readonly<Record<string, string>>
  }
  readonly items?: readonly KubeObject[]
  readonly data?: Readonly<Record<string, string>>
  readonly spec?: { readonly nodeName?: string; readonly containers?: readonly { readonly image: string }[] }
}

export type ControlPlane = AsyncDisposable & {
  /** Sends a request until it is answered with a status below 500 other than 429. */
  readonly send: (method: string, path: string, body?: object) => Promise<{ status: number; body: KubeObject }>
  /** Opens a GET whose response is a stream. */
  readonly open: (path: string) => Promise<IncomingMessage>
  /** Polls until `read` returns a value. Fails if the API server ends. */
  readonly until: <Value>(what: string, read: () => Promise<Value | undefined | false>) => Promise<Value>
}

/** Why Kubernetes cannot run here, or undefined if it can. */
export function kubernetesSkipReason(): string | undefined {
  const missing = missingPrograms(['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'])
  return missing.length === 0
    ? undefined
    : `not in PATH: ${missing.join(', ')}; conda-forge has them as kubernetes-server`
}

/**
 * Starts the three programs, and resolves when the API server is ready. Secrets bypass its cache, so their lists and
 * watches go to the store. Compaction and the expiry of events are frequent, so that a short run sees both.
 */
export async function startControlPlane(
  storeUrls: readonly string[],
  folder: string,
  { eventTtlSeconds = 30 } = {},
): Promise<ControlPlane> {
  const [port, token] = [await freePort(), randomUUID()]
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  writeFileSync(join(folder, 'sa.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }))
  writeFileSync(join(folder, 'tokens.csv'), `${token},admin,1,system:masters\n`)
  const kubeconfig = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'k', cluster: { server: `https://127.0.0.1:${port}`, 'insecure-skip-tls-verify': true } }],
    users: [{ name: 'k', user: { token } }],
    contexts: [{ name: 'k', context: { cluster: 'k', user: 'k' } }],
    'current-context': 'k',
  }
  writeFileSync(join(folder, 'kubeconfig'), JSON.stringify(kubeconfig))

  const programs: OtherProgram[] = []
  const commands: (readonly [string, ...string[]])[] = []
  const launch = (command: readonly [string, ...string[]]): OtherProgram =>
    startOtherProgram(command, join(folder, `${command[0]}.log`), { cwd: folder })
  const start = (...command: readonly [string, ...string[]]): void => {
    commands.push(command)
    programs.push(launch(command))
  }
  /** The controller manager and the scheduler exit when the API server is slow, and rely on being restarted. */
  const restartControllers = (): void => {
    for (const [at, command] of commands.entries())
      if (at > 0 && programs[at]?.hasEnded() === true) programs[at] = launch(command)
  }
  const agent = new Agent({ keepAlive: true, rejectUnauthorized: false })
  const exchange = (method: string, path: string, body?: object): Promise<IncomingMessage> =>
    new Promise((resolve, reject) => {
      const type = method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json'
      const headers = { authorization: `Bearer ${token}`, 'content-type': type }
      request({ host: '127.0.0.1', port, method, path, headers, agent }, resolve)
        .on('error', reject)
        .end(JSON.stringify(body))
    })
  const plane: ControlPlane = {
    until: (what, read) => waitUntil(what, programs, () => read().finally(restartControllers)),
    open: (path) => exchange('GET', path),
    send: (method, path, body) =>
      plane.until(`${method} ${path} is answered`, async () => {
        const response = await exchange(method, path, body)
        const [status, json] = [response.statusCode ?? 500, await text(response)]
        if (status >= 500 || status === 429) throw new Error(json)
        return { status, body: JSON.parse(json) }
      }),
    async [Symbol.asyncDispose]() {
      agent.destroy()
      commands.length = 0
      await Promise.all(programs.map(({ stop }) => stop('SIGKILL')))
    },
  }
  try {
    start(
      'kube-apiserver',
      ...[
        `--etcd-servers=${storeUrls.join()}`,
        '--cert-dir=certs',
        '--bind-address=127.0.0.1',
        `--secure-port=${port}`,
      ],
      ...['--advertise-address=192.0.2.1', '--service-cluster-ip-range=10.0.0.0/24', '--token-auth-file=tokens.csv'],
      ...['--service-account-key-file=sa.key', '--service-account-signing-key-file=sa.key'],
      ...['--service-account-issuer=https://k.test', '--watch-cache-sizes=secrets#0'],
      ...['--etcd-compaction-interval=30s', `--event-ttl=${eventTtlSeconds}s`],
    )
    await plane.until('the API server is ready', async () => (await text(await plane.open('/readyz'))) === 'ok')
    const common = ['--kubeconfig=kubeconfig', '--secure-port=0']
    start('kube-controller-manager', ...common, '--service-account-private-key-file=sa.key')
    start('kube-scheduler', ...common)
    return plane
  } catch (error) {
    await plane[Symbol.asyncDispose]()
    throw error
  }
}
