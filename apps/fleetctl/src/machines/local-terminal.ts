/** This process's streams, terminal and signals, for a command that runs elsewhere. */
import { spawnSync } from 'node:child_process'
import type { ExecControl, ExecRequest } from '@cluster/fleet-api'

/** Dispose of it to restore the terminal and the handling of signals. */
export type LocalTerminal = Disposable & {
  /** Absent unless stdin and stdout are both a terminal. */
  readonly size: Omit<NonNullable<ExecRequest['terminal']>, 'name'> | undefined
  readonly input: AsyncIterable<Uint8Array>
  /** Writes bytes unchanged, also to a terminal. */
  readonly write: (stream: 'stdout' | 'stderr', bytes: Uint8Array) => void
  /** From now on, signals go to `control` and do not end this process. */
  readonly forwardSignals: (control: (message: ExecControl) => void) => void
  /** From now on, keys such as Ctrl-C are input, and each new size goes to `control`. */
  readonly enterRawMode: (control: (message: ExecControl) => void) => void
}

export function openLocalTerminal(): LocalTerminal {
  const { stdin, stdout } = process
  const sizeNow = () => ({ rows: stdout.rows, columns: stdout.columns })
  const undo: (() => unknown)[] = [() => stdin.destroy()]
  const listen = (emitter: NodeJS.EventEmitter, event: string, listener: () => void): void => {
    emitter.on(event, listener)
    undo.push(() => emitter.off(event, listener))
  }
  return {
    size: stdin.isTTY && stdout.isTTY ? sizeNow() : undefined,
    input: stdin,
    write: (stream, bytes) => void process[stream].write(bytes),
    forwardSignals(control) {
      for (const signal of ['SIGINT', 'SIGTERM'] as const)
        listen(process, signal, () => control({ kind: 'signal', signal }))
    },
    enterRawMode(control) {
      stdin.setRawMode(true)
      undo.push(() => stdin.setRawMode(false))
      // Node's raw mode still adds a carriage return to each line feed, which would break the screen of an editor.
      spawnSync('stty', ['-opost'], { stdio: ['inherit', 'ignore', 'ignore'] })
      listen(stdout, 'resize', () => control({ kind: 'resize', ...sizeNow() }))
    },
    [Symbol.dispose]() {
      for (const step of undo.reverse()) step()
    },
  }
}
