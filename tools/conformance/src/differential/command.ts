/** Starts both servers, sends the same random requests to both, and reports the differences. */
import { mkdtempSync, rmSync } from 'node:fs'
import { Agent } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createEtcdApi } from '@cluster/etcd-api'
import { createGrpcClient } from '@cluster/grpc'
import { etcdCommand, type ServerProcess, startServer } from '../server-process.ts'
import { allowedDifferences } from './allowed.ts'
import { type RunResult, runDifferential } from './run.ts'
import { runV3Differential } from './v3/run.ts'

export type DifferentialOptions = {
  /** The command of the server that is compared with etcd. */
  readonly command: readonly string[]
  readonly seed: number
  readonly requests: number
  readonly say: (line: string) => void
}

/** Runs the differential test of the v2 API against etcd. */
export function compareWithEtcd({ command, ...options }: DifferentialOptions): Promise<RunResult> {
  return withServers(command, etcdCommand, async (ourServer, theirServer) => {
    const connect = (name: string, { host, port }: ServerProcess) => ({
      name,
      host,
      port,
      agent: new Agent({ keepAlive: true }),
    })
    const [ours, theirs] = [connect('ours', ourServer), connect('theirs', theirServer)]
    try {
      return await runDifferential({ ...options, ours, theirs, allowed: allowedDifferences })
    } finally {
      for (const { agent } of [ours, theirs]) agent.destroy()
    }
  })
}

/** The shortest lease depends on the election timeout, so both servers get the same. */
const v3Flags = ['--election-timeout', '5000']

/** Runs the differential test of the v3 API against the etcd in PATH, which must be 3.5. */
export function compareWithEtcdV3({ command, ...options }: DifferentialOptions): Promise<RunResult> {
  return withServers(
    [...command, ...v3Flags],
    [...etcdCommand, ...v3Flags, '--unsafe-no-fsync'],
    async (ours, theirs) => {
      await using ourClient = createGrpcClient({ url: ours.clientUrl })
      await using theirClient = createGrpcClient({ url: theirs.clientUrl })
      const apis = [createEtcdApi(ourClient), createEtcdApi(theirClient)] as const
      const { version } = await apis[1].status({})
      if (!version.startsWith('3.5.'))
        throw new Error(`etcd is ${version}, not 3.5: use npm run conformance -- differential-v3`)
      return await runV3Differential(apis, options)
    },
  )
}

/** Runs two servers with temporary data directories. */
async function withServers(
  ourCommand: readonly string[],
  theirCommand: readonly string[],
  run: (ours: ServerProcess, theirs: ServerProcess) => Promise<RunResult>,
): Promise<RunResult> {
  const folder = mkdtempSync(join(tmpdir(), 'cluster-differential-'))
  try {
    await using ours = await startServer({ command: ourCommand, folder: join(folder, 'ours') })
    await using theirs = await startServer({ command: theirCommand, folder: join(folder, 'theirs') })
    return await run(ours, theirs).catch((cause: unknown) => {
      const logs = Object.entries({ ours, theirs }).map(
        ([name, { clientUrl, log }]) => `${name} (${clientUrl}):\n${log().slice(-3000)}`,
      )
      throw new Error(`the comparison has stopped. The logs end with:\n${logs.join('\n')}`, { cause })
    })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
