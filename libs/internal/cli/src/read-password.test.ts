import { PassThrough } from 'node:stream'
import { expect, it } from 'vitest'
import { memoryIo } from './io.ts'
import { readPassword } from './read-password.ts'

/** A terminal on which these keys are pressed. */
const terminalWith = (...keys: readonly string[]) => {
  const modes: boolean[] = []
  const stream = new PassThrough()
  const terminal = Object.assign(stream, {
    setRawMode(isRaw: boolean) {
      modes.push(isRaw)
      return terminal
    },
  })
  for (const key of keys) stream.write(key)
  return { terminal, modes }
}

it.each([
  [['secret\r'], 'secret'],
  [['s', 'ee', '\x7f', 'cret', '\n'], 'secret'],
  [['wrong\x15secret\r'], 'secret'],
  [['\r'], ''],
])('what is typed as %j is %j, and nothing of it is shown', async (keys, password) => {
  const io = memoryIo()
  const { terminal, modes } = terminalWith(...keys)
  expect(await readPassword('Password: ', io.stdout, terminal)).toBe(password)
  expect(io.written.stdout).toBe('Password: \n')
  expect(modes).toEqual([true, false])
})

it('Ctrl-C interrupts, and the terminal shows again what is typed', async () => {
  const { terminal, modes } = terminalWith('sec\x03')
  await expect(readPassword('Password: ', memoryIo().stdout, terminal)).rejects.toMatchObject({ name: 'AbortError' })
  expect(modes).toEqual([true, false])
})
