/** Runs the command of `HealthCheck=exec` once, with the user and the environment of its service. */

import { tryOrUndefined } from '@cluster/prelude'
import { describeExecProbe, describeExecTimeout } from '@cluster/unit-manager'
import { newInvocationId } from '../unit-controller.ts'
import { openUnitOutputPipe } from '../unit-output.ts'
import { listProcesses, selectUnitProcesses } from './process-table.ts'
import { type SpawnRequest, spawnCommand } from './spawn-command.ts'

export type ExecProbeRequest = Pick<SpawnRequest, 'service' | 'baseEnvironment'> & {
  readonly command: string
  readonly timeoutMs: number
  /** The named pipe that receives the command's output. */
  readonly pipePath: string
}

/** Resolves to why the probe failed, or to `undefined`. The time limit and the signal kill all its processes. */
export async function runExecProbe(request: ExecProbeRequest, signal: AbortSignal): Promise<string | undefined> {
  const { service, baseEnvironment, command, timeoutMs, pipePath } = request
  let lastLine = ''
  const pipe = await openUnitOutputPipe(pipePath, (line) => {
    if (line.trim() !== '') lastLine = line
  })
  const invocationId = newInvocationId()
  const output = { kind: 'journal' } as const
  // The check uses the service's copies. Root must not read their sources again, which the service may have replaced.
  const credentials = service.credentials && { credentials: { ...service.credentials, files: [] } }
  const child = spawnCommand({
    service: { ...service, ...credentials, standardOutput: output, standardError: output },
    command: { path: '/bin/sh', argv: ['/bin/sh', '-c', command], flags: ['no-env-expand'] },
    baseEnvironment,
    ownEnvironment: new Map([['INVOCATION_ID', invocationId]]),
    openJournal: pipe.openForChild,
  })
  try {
    if (child.kind === 'failed') return `the check cannot be run: ${child.message}`
    const kill = (pid: number): unknown => tryOrUndefined(() => process.kill(pid, 'SIGKILL'))
    let isLate = false
    const killAll = (): void => {
      isLate = true
      for (const { pid } of selectUnitProcesses(listProcesses(), { leaders: [child], invocationId })) kill(pid)
    }
    const timer = setTimeout(killAll, timeoutMs)
    if (signal.aborted) killAll()
    signal.addEventListener('abort', killAll)
    const exit = await child.ended
    clearTimeout(timer)
    signal.removeEventListener('abort', killAll)
    // Background processes of a check that has ended must not pile up.
    kill(-child.pid)
    if (isLate) return describeExecTimeout(timeoutMs)
    // The last output may still be in the pipe.
    await new Promise((resolve) => setImmediate(() => setImmediate(resolve)))
    pipe.flush()
    const status = exit.kind === 'exited' ? exit.status : exit.kind === 'killed' ? 128 + exit.signal : 1
    return describeExecProbe(status, lastLine)
  } finally {
    pipe.close()
  }
}
