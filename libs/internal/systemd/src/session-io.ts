/** The input and output of a session: three sockets to which systemd connects, or a pseudo-terminal. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { Duplex, PassThrough, type Writable } from 'node:stream'
import { assert } from '@cluster/prelude'
import { createSessionOutput, SystemdError, type TerminalSize, type UnitSession } from '@cluster/unit-manager'
import type { SessionFiles } from './session-unit.ts'

export type SessionIo = Pick<UnitSession, 'output' | 'write' | 'endInput' | 'resize'> & {
  readonly files: SessionFiles
  /** Call it when the command has ended. `output` then ends after its last bytes. */
  readonly finish: () => void
  /** Drops the rest of the output. */
  readonly close: () => void
}

const ignore = (): void => undefined

const writeTo = (stream: Writable, bytes: Uint8Array): Promise<void> =>
  new Promise((resolve) => stream.write(bytes, () => resolve()))

/** Listens at `PATH.0`, `PATH.1` and `PATH.2`. */
export async function openSessionSockets(path: string): Promise<SessionIo> {
  const { output, add, finish } = createSessionOutput()
  const input = new PassThrough().on('error', ignore)
  const connections: Socket[] = []
  const onInput = (socket: Socket): void => {
    // What the command no longer reads is dropped.
    input.pipe(socket).on('close', () => input.unpipe(socket).resume())
  }
  const listeners = [onInput, (socket: Socket) => add('stdout', socket), (socket: Socket) => add('stderr', socket)]
  const sockets = listeners.map((_, descriptor) => `${path}.${descriptor}`)
  const servers = listeners.map((listener, descriptor) =>
    // systemd shuts the unused direction of each socket down.
    createServer({ allowHalfOpen: true }, (socket) => {
      connections.push(socket.on('error', ignore))
      listener(socket)
    })
      .on('error', ignore)
      .listen(sockets[descriptor]),
  )
  const close = (): void => {
    for (const server of servers) server.close()
    for (const stream of [input, ...connections]) stream.destroy()
    output.close()
  }
  await Promise.all(servers.map((server) => once(server, 'listening'))).catch((error: unknown) => {
    close()
    throw error
  })
  const [write, endInput] = [(bytes: Uint8Array) => writeTo(input, bytes), () => void input.end()]
  return { files: { sockets }, output, write, endInput, resize: ignore, finish, close }
}

/**
 * Node cannot open a pseudo-terminal, so `script` of util-linux does. This shell holds it, and sets its size: systemd gives
 * the device to the unit's user, after which this process could not open it. It has the terminal until the command starts.
 */
const holderScript = `trap '' INT QUIT TSTP; tty >&3
while read -r rows columns <&3; do stty rows "$rows" cols "$columns"; echo >&3; done`

/** @throws SystemdError `systemd/refused` without `script` */
export async function openSessionTerminal(size: TerminalSize): Promise<SessionIo> {
  const child = spawn('script', ['--quiet', '--command', holderScript, '/dev/null'], {
    stdio: ['pipe', 'pipe', 'ignore', 'pipe'],
    env: { PATH: process.env['PATH'], SHELL: '/bin/sh' },
  }).on('error', ignore)
  const [input, screen, , control] = child.stdio
  assert(input !== null && screen !== null && control instanceof Duplex, 'the child has these pipes')
  for (const stream of [input, control]) stream.on('error', ignore)
  const { output, add, finish } = createSessionOutput()
  add('stdout', screen)
  const close = (): void => {
    child.kill('SIGKILL')
    for (const stream of [input, screen, control]) stream.destroy()
    output.close()
  }
  const resize = ({ rows, columns }: TerminalSize): void => {
    if (control.writable && !control.writableNeedDrain) control.write(`${rows} ${columns}\n`)
  }
  resize(size)
  const replies: string[] = []
  // The second reply says that the size is set.
  for await (const reply of createInterface({ input: control })) if (replies.push(reply) === 2) break
  control.resume()
  const [tty = ''] = replies
  if (!/^\/dev\/pts\/\d+$/.test(tty)) {
    close()
    throw new SystemdError('systemd/refused', 'no terminal can be opened', {
      hint: 'install the program "script" of util-linux on that machine, or use --no-tty',
    })
  }
  const endTerminal = (): void => {
    control.end()
    finish()
  }
  const write = (bytes: Uint8Array) => writeTo(input, bytes)
  return { files: { tty }, output, write, endInput: ignore, resize, finish: endTerminal, close }
}
