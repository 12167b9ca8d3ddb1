import { expect, it } from 'vitest'
import { createPollingAbortController } from './polling-signal.ts'

it("aborts once on a runtime whose abort reads the signal's state first, as Deno's does", () => {
  const controller = createPollingAbortController(() => 'too late')
  const abort = controller.abort.bind(controller)
  controller.abort = (reason) => {
    if (!controller.signal.aborted) abort(reason)
  }
  expect([controller.signal.aborted, controller.signal.reason]).toEqual([true, 'too late'])
})
