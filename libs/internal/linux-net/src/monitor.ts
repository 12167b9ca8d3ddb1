/** A long-lived `ip monitor`: one line for each change of the machine's network. Starts again when it ends. */

import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { createHandle, type Handle } from '@cluster/prelude'
import { type ProgramExecOptions, spawnError, startProgram } from './run-program.ts'

/** Receives the monitor's lines, and is told when some may have been lost. */
export type IpMonitorListener = {
  readonly onLine: (line: string) => void
  /** Events may have been missed: the monitor started or restarted, or the netlink buffer overflowed. */
  readonly onGap: (why: string) => void
  /** The monitor could not be started. It is retried. */
  readonly onError: (error: unknown) => void
}

/** Pause before a monitor that ended is started again, in milliseconds. */
const restartMs = 1000

/** Starts the monitor; it runs until it is disposed of. */
export function startIpMonitor(host: ProgramExecOptions, listener: IpMonitorListener): Handle {
  const stopped = new AbortController()
  let child: ChildProcessWithoutNullStreams | undefined

  /** Runs the program once, until it exits. */
  const watch = async (): Promise<void> => {
    const one = startProgram(['ip', '-N', '-o', 'monitor', 'link', 'address', 'route', 'neigh'], host)
    child = one
    let partial = ''

    one.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      const lines = (partial + chunk).split('\n')
      partial = lines.pop() ?? ''
      for (const line of lines) if (line !== '') listener.onLine(line)
    })
    // `ip monitor` prints "No buffer space available" when the netlink buffer overflowed and events were lost.
    one.stderr.setEncoding('utf8').on('data', (chunk: string) => listener.onGap(chunk.trim()))
    await new Promise<void>((resolve, reject) => {
      one.once('spawn', () => listener.onGap('the watch on the kernel starts'))
      one.once('error', (error) => reject(spawnError(['ip'], error)))
      one.once('close', () => resolve())
    })
  }

  const done = (async () => {
    while (!stopped.signal.aborted) {
      // Keep retrying: a lack of memory or PIDs, or a package upgrade, is temporary.
      await watch().catch(listener.onError)
      if (!stopped.signal.aborted) await host.clock.sleep(restartMs, stopped.signal)
    }
  })()

  return {
    ...createHandle(async () => {
      stopped.abort()
      child?.kill('SIGTERM')
      await done
    }),
  }
}
