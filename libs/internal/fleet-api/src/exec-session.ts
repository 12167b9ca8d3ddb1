/** The client side of `GET units/N/exec`. The client imports this module lazily, so that programs can bundle it apart. */
import type { MessageSocket } from '@cluster/http'
import { escapeControlCharacters, tryOrUndefined } from '@cluster/prelude'
import * as v from 'valibot'
import { FleetApiError } from './errors.ts'
import {
  encodeExecData,
  type execClientMessage,
  execInputWindow,
  execServerMessage,
  execStreams,
} from './exec-routes.ts'
import type { RouteCaller } from './route-caller.ts'
import { routes } from './routes.ts'

/** What a caller can tell a command that runs. */
export type ExecControl =
  | { readonly kind: 'resize'; readonly rows: number; readonly columns: number }
  | { readonly kind: 'signal'; readonly signal: 'SIGINT' | 'SIGTERM' }

/** The command of `FleetClient.exec`, with its input and output. */
export type ExecRequest = {
  /** The program and its arguments. No shell reads them. */
  readonly command: readonly string[]
  /** Starts a one-off task with the unit's settings, in place of a command in the running unit. */
  readonly isTask?: boolean | undefined
  /** Needed for a global unit that is on several machines. */
  readonly machineId?: string | undefined
  /** Gives the command a terminal. `name` is the value of `TERM`. */
  readonly terminal?: { readonly name: string; readonly rows: number; readonly columns: number } | undefined
  /** Default: none. */
  readonly input?: AsyncIterable<Uint8Array> | undefined
  /** The command is held up until the promise resolves. With a terminal, all output is `stdout`. */
  readonly onOutput: (stream: 'stdout' | 'stderr', bytes: Uint8Array) => void | Promise<void>
  /** Called when the session is open, with the function that sends signals and sizes. */
  readonly onOpen?: ((control: (message: ExecControl) => void) => void) | undefined
}

const chunkBytesMax = 64 * 1024

export async function execInUnit(
  caller: RouteCaller,
  name: string,
  request: ExecRequest,
  signal?: AbortSignal,
): Promise<number> {
  const { command, isTask, machineId } = request
  const { socket } = await caller.send(routes.exec, { name, input: { command, isTask, machineId }, signal })
  if (socket === undefined) throw new FleetApiError('fleet-api/unsupported', 'this client cannot open a WebSocket')
  if (signal?.aborted) socket.close()
  signal?.addEventListener('abort', socket.close, { signal: socket.closed })
  try {
    return await runSession(socket, request)
  } catch (error) {
    throw signal?.aborted ? new FleetApiError('fleet-api/aborted', 'the command was ended') : error
  } finally {
    socket.close()
  }
}

async function runSession(socket: MessageSocket, { terminal, input, onOutput, onOpen }: ExecRequest): Promise<number> {
  const send = (message: v.InferInput<typeof execClientMessage>) => socket.send(JSON.stringify(message))
  let unreadCount = 0
  let onRead = (): void => undefined
  let inputError: unknown
  async function sendInput(): Promise<void> {
    for await (const chunk of input ?? []) {
      for (let at = 0; at < chunk.length; at += chunkBytesMax) {
        if (unreadCount >= execInputWindow && !socket.closed.aborted)
          await new Promise<void>((resolve) => {
            onRead = resolve
          })
        if (socket.closed.aborted) return
        unreadCount++
        await socket.send(encodeExecData('stdin', chunk.subarray(at, at + chunkBytesMax)))
      }
    }
    await send({ kind: 'end-input' })
  }
  socket.closed.addEventListener('abort', () => onRead())
  await send({ kind: 'start', terminal })
  onOpen?.((message) => void send(message))
  // The command must not take a broken input for a complete one.
  sendInput().catch((error: unknown) => {
    inputError = error
    socket.close()
  })
  for (let message = await socket.receive(); message !== undefined; message = await socket.receive()) {
    if (typeof message !== 'string') {
      await onOutput(message[0] === execStreams.stderr ? 'stderr' : 'stdout', message.subarray(1))
      continue
    }
    const text = message
    const { success, output } = v.safeParse(
      execServerMessage,
      tryOrUndefined(() => JSON.parse(text)),
    )
    if (!success) continue
    if (output.kind === 'exit') return output.code
    if (output.kind === 'problem')
      throw new FleetApiError('fleet-api/exec-failed', escapeControlCharacters(output.message))
    unreadCount--
    onRead()
  }
  throw (
    inputError ??
    new FleetApiError('fleet-api/exec-failed', 'the connection to fleetd was lost, which ends the command')
  )
}
