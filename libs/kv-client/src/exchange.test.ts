import { bodyTooLarge } from '@cluster/http'
import { expect, it } from 'vitest'
import { toKvError } from './exchange.ts'

it('a listing that is too large is reported as too large, not as malformed', () => {
  const error = toKvError(bodyTooLarge(1), 'http://10.0.0.1:2379')
  expect(error).toMatchObject({
    code: 'kv/invalid-answer',
    message: 'what http://10.0.0.1:2379 holds there is larger than 256 MiB, so it was not read',
    hint: 'find large values below these keys and delete them',
  })
})
