/**
 * The output of a unit's processes, as journal entries. They write into a named pipe, and also hold it open for
 * reading. So if the supervisor dies, they do not end by SIGPIPE and lose no line, and the next supervisor continues
 * reading.
 */

import { execFile } from 'node:child_process'
import { constants, openSync, statSync } from 'node:fs'
import { chmod, rm } from 'node:fs/promises'
import { Socket } from 'node:net'
import { dirname } from 'node:path'
import { StringDecoder } from 'node:string_decoder'
import { promisify } from 'node:util'
import { ensureDirectory } from '@cluster/fs'
import { tryOrUndefined } from '@cluster/prelude'
import { SystemdError } from '@cluster/unit-manager'
import { lineBytesMax } from './process-journal.ts'

export type UnitOutputPipe = Awaited<ReturnType<typeof openUnitOutputPipe>>

/**
 * Opens the named pipe that receives a unit's stdout and stderr, creating it if needed.
 *
 * @param onLine called for every line, without its newline
 * @throws SystemdError `systemd/directory`
 */
export async function openUnitOutputPipe(path: string, onLine: (line: string) => void) {
  try {
    if (tryOrUndefined(() => statSync(path).isFIFO()) !== true) {
      await rm(path, { force: true })
      ensureDirectory(dirname(path), 0o700)
      await promisify(execFile)('mkfifo', [path])
      // The parent directory is private. The pipe is world-writable so that a process with another `User=` can open
      // /dev/stdout.
      await chmod(path, 0o622)
    }
  } catch (cause) {
    throw new SystemdError('systemd/directory', `cannot make the pipe ${path}`, {
      hint: 'the directory of the manager must be on a disk that can hold named pipes; mkfifo of coreutils is needed',
      cause,
    })
  }
  const decoder = new StringDecoder('utf8')
  let rest = ''
  // Open for writing too, so that the pipe does not report EOF when the last child exits.
  const fd = openSync(path, constants.O_RDWR | constants.O_NONBLOCK)
  const socket = new Socket({ fd, readable: true, writable: false })
  socket.on('data', (bytes: Buffer) => {
    const lines = (rest + decoder.write(bytes)).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) onLine(line)
    while (rest.length > lineBytesMax) {
      onLine(rest.slice(0, lineBytesMax))
      rest = rest.slice(lineBytesMax)
    }
  })
  // A read error must not crash the supervisor; it only ends the logging of this unit's output.
  socket.on('error', () => socket.destroy())
  return {
    /** Opens the pipe as the stdout or stderr of one child process. The caller closes the file descriptor. */
    openForChild: (): number => openSync(path, constants.O_RDWR),
    /** Emits the buffered text after the last newline. */
    flush: (): void => {
      const last = rest + decoder.end()
      rest = ''
      if (last !== '') onLine(last)
    },
    close: (): void => void socket.destroy(),
  }
}
