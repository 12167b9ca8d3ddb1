import { once } from 'node:events'
import { expect, it } from 'vitest'
import { type Controller, runControllers } from './controller.ts'

function setUp(isRegistered: boolean) {
  const trace: string[] = []
  const loop = (name: string) => async (signal: AbortSignal) => {
    trace.push(`${name} starts`)
    if (!signal.aborted) await once(signal, 'abort')
    trace.push(`${name} stops`)
  }
  const run = (controllers: readonly Controller[], signal: AbortSignal) =>
    runControllers(
      {
        controllers,
        services: [loop('service')],
        registered: async () => isRegistered,
        isRestarting: async () => false,
      },
      signal,
    )
  return { trace, loop, run }
}

it('a controller that fails stops the others, and then the services', async () => {
  const { trace, loop, run } = setUp(true)
  const error = new Error('broken')
  const failures = await run([{ run: loop('a') }, { run: () => Promise.reject(error) }], new AbortController().signal)
  expect(failures).toEqual([error])
  expect(trace).toEqual(['service starts', 'a starts', 'a stops', 'service stops'])
})

it('on a machine that never registers, only the controllers run that ask for it', async () => {
  const { trace, loop, run } = setUp(false)
  expect(await run([{ run: loop('a') }, { run: loop('b'), startsUnregistered: true }], AbortSignal.abort())).toEqual([])
  expect(trace).toEqual(['service starts', 'b starts', 'b stops', 'service stops'])
})
