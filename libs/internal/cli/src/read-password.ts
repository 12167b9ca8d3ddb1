/** Reads a password without echo, so that it appears neither on the screen nor in a command line. */
import type { Io, OutputSink } from './io.ts'

/** The part of a TTY stream that reading a password needs. */
type PasswordTerminal = {
  readonly setRawMode: (isRaw: boolean) => unknown
  readonly on: (event: 'data', listener: (data: Buffer) => void) => unknown
  readonly off: (event: 'data', listener: (data: Buffer) => void) => unknown
  readonly resume: () => unknown
  readonly pause: () => unknown
}

/**
 * Prints a prompt and reads one line without echo.
 *
 * @param to receives the prompt; use stderr if stdout carries the command's result
 * @param from a terminal, or another stream whose first line is the password
 */
export async function readPassword(
  prompt: string,
  to: OutputSink,
  from: PasswordTerminal | Io['stdin'],
): Promise<string> {
  to.write(prompt)
  const password = 'setRawMode' in from ? await typedLine(from) : await firstLine(from)
  to.write('\n')
  return password
}

async function firstLine(stdin: Io['stdin']): Promise<string> {
  let text = ''
  const decoder = new TextDecoder()
  for await (const part of stdin) {
    text += typeof part === 'string' ? part : decoder.decode(part, { stream: true })
    if (text.includes('\n')) break
  }
  return (text.split('\n', 1)[0] ?? '').replace(/\r$/, '')
}

function typedLine(terminal: PasswordTerminal): Promise<string> {
  return new Promise((resolve, reject) => {
    const typed: string[] = []
    const decoder = new TextDecoder()
    let isFinished = false
    const finish = (settle: () => void): void => {
      isFinished = true
      terminal.off('data', onData)
      terminal.setRawMode(false)
      terminal.pause()
      settle()
    }
    const onCharacter = (character: string): void => {
      if (character === '\r' || character === '\n' || character === '\x04') finish(() => resolve(typed.join('')))
      else if (character === '\x03')
        finish(() => reject(new DOMException('Ctrl-C at the password prompt', 'AbortError')))
      else if (character === '\x7f' || character === '\b') typed.pop()
      else if (character === '\x15') typed.length = 0
      else typed.push(character)
    }
    const onData = (data: Buffer | string): void => {
      for (const character of typeof data === 'string' ? data : decoder.decode(data, { stream: true })) {
        if (isFinished) return
        onCharacter(character)
      }
    }
    terminal.setRawMode(true)
    terminal.on('data', onData)
    terminal.resume()
  })
}
