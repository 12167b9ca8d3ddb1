/** A machine's end of a session. The member passes the messages of `exec-routes.ts` on as they are. */
import { encodeExecData, execClientMessage, execInputWindow } from '@cluster/fleet-api'
import type { MessageSocket } from '@cluster/http'
import type { OpenUnitSession, UnitSession } from '@cluster/unit-manager'
import { FleetError } from '../errors.ts'
import { parseStoredJson } from '../registry/stored-value.ts'
import type { RequestOf } from './protocol.ts'

/** Runs the command until it ends, or the stream is closed. */
export async function serveSession(open: OpenUnitSession, request: RequestOf<'session'>, socket: MessageSocket) {
  const start = parseStoredJson(execClientMessage, String(await socket.receive()))
  if (!start.ok || start.value.kind !== 'start') throw new FleetError('fleet/stream', 'a session begins with "start"')
  const session = await open({ ...request, terminal: start.value.terminal }, socket.closed)
  void obeyClient(session, socket).finally(socket.close)
  for await (const { stream, bytes } of session.output) await socket.send(encodeExecData(stream, bytes))
  await socket.send(JSON.stringify({ kind: 'exit', code: await session.exitCode }))
}

/** It never waits for the command. Returns when the stream is closed, or the client sends more input than it may. */
async function obeyClient(session: UnitSession, socket: MessageSocket): Promise<void> {
  let unreadCount = 0
  for (let message = await socket.receive(); message !== undefined; message = await socket.receive()) {
    if (typeof message !== 'string') {
      if (++unreadCount > execInputWindow) return
      void session.write(message.subarray(1)).then(() => {
        unreadCount--
        return socket.send(JSON.stringify({ kind: 'read' }))
      })
      continue
    }
    const parsed = parseStoredJson(execClientMessage, message)
    const control = parsed.ok ? parsed.value : undefined
    if (control?.kind === 'resize') session.resize(control)
    else if (control?.kind === 'signal') session.kill(control.signal)
    else if (control?.kind === 'end-input') session.endInput()
  }
}
