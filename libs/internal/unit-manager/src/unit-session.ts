/** A command that runs with the settings of a unit, for `fleetctl exec` and `fleetctl run`. */
import { createChannel } from '@cluster/prelude'

/** The size of a terminal, in characters. */
export type TerminalSize = { readonly rows: number; readonly columns: number }

/** What to run, and where. */
export type UnitSessionRequest = {
  readonly unit: string
  /** The program and its arguments. No shell reads them. */
  readonly command: readonly string[]
  /** `exec` joins the running unit and ends with it. A `task` gets only its settings. */
  readonly mode: 'exec' | 'task'
  /** With it, the command has a terminal, and all its output counts as `stdout`. `name` is the value of `TERM`. */
  readonly terminal?: (TerminalSize & { readonly name: string }) | undefined
}

/** A command that has been started. */
export type UnitSession = {
  /** The command is held up while this is not read. It ends after the command. */
  readonly output: AsyncIterable<{ readonly stream: 'stdout' | 'stderr'; readonly bytes: Uint8Array }>
  /** Resolves when the bytes are on their way to the command, or dropped because it reads no more. */
  readonly write: (bytes: Uint8Array) => Promise<void>
  /** Ends the input, after what has been written. */
  readonly endInput: () => void
  /** Sets the size of the terminal, if the command has one. */
  readonly resize: (size: TerminalSize) => void
  /** Sends a signal to the command and its children. */
  readonly kill: (signal: 'SIGINT' | 'SIGTERM') => void
  /** The exit code, or 128 plus the number of the fatal signal. Rejects if the command was stopped or never ran. */
  readonly exitCode: Promise<number>
}

/**
 * Starts a command. When the signal fires, or this process dies, all processes of the command are ended.
 *
 * @throws SystemdError `systemd/refused`, `systemd/unavailable`
 */
export type OpenUnitSession = (request: UnitSessionRequest, signal: AbortSignal) => Promise<UnitSession>

type Chunk = UnitSession['output'] extends AsyncIterable<infer Item> ? Item : never

/** Merges the streams of a command into the `output` of its session. After `finish`, that ends with the last of them. */
export function createSessionOutput() {
  const output = createChannel<Chunk>()
  const copies: Promise<void>[] = []
  const copy = async (stream: Chunk['stream'], from: AsyncIterable<Uint8Array>): Promise<void> => {
    for await (const bytes of from) await output.send({ stream, bytes })
  }
  return {
    output,
    add: (stream: Chunk['stream'], from: AsyncIterable<Uint8Array>): void =>
      void copies.push(copy(stream, from).catch(() => undefined)),
    finish: (): void => void Promise.all(copies).then(output.close),
  }
}
