import { PassThrough, Readable } from 'node:stream'
import { memoryIo } from '@cluster/cli'
import { expect, it, onTestFinished } from 'vitest'
import { promptPassword, readFileOrPipe, readPipedInput } from './prompt.ts'

const { signal } = new AbortController()

function replaceStdin(value: Readable): void {
  const original = Object.getOwnPropertyDescriptor(process, 'stdin') ?? expect.unreachable()
  Object.defineProperty(process, 'stdin', { value, configurable: true })
  onTestFinished(() => void Object.defineProperty(process, 'stdin', original))
}

it('a terminal is read only at a prompt without echo', async () => {
  const rawModes: boolean[] = []
  const terminal = { isTTY: true, setRawMode: (isRaw: boolean) => rawModes.push(isRaw) }
  replaceStdin(Object.assign(new PassThrough().end('typed\n'), terminal))
  const io = memoryIo()
  expect(await readPipedInput(100, signal)).toBeUndefined()
  expect(await promptPassword(io, 'Value: ', signal)).toBe('typed')
  expect(rawModes).toEqual([true, false])
  expect(io.written).toEqual({ stdout: '', stderr: 'Value: \n' })
})

it('a pipe is read unchanged, and beyond the limit, so that a longer value is not cut to fit', async () => {
  replaceStdin(Readable.from([Buffer.of(0, 255), Buffer.of(10), Buffer.of(1)]))
  expect(await readPipedInput(2, signal)).toEqual(Buffer.of(0, 255, 10))
})

it('an endless file is read only beyond the limit, and the error for a missing one does not have its path', async () => {
  expect(await readFileOrPipe('/dev/zero', 2, signal)).toMatchObject({ ok: true })
  expect(await readFileOrPipe('/missing/hunter2', 2, signal)).toEqual({ ok: false, error: 'ENOENT' })
})
