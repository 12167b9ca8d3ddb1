import { createMessageSocketPair } from '@cluster/http/internal/portable'
import { systemClock } from '@cluster/prelude/system'
import { expect, it } from 'vitest'
import { createSecretMask } from '../agent/secret-mask.ts'
import { sendPastLines } from './send-log.ts'

/** The messages that a machine sends for these lines of a unit whose secret is `hunter22`. */
async function sent(messages: readonly string[], grep?: string): Promise<readonly string[]> {
  const [near, far] = createMessageSocketPair()
  const context = {
    clock: systemClock,
    masker: async () => createSecretMask(['hunter22']),
    unmaskedUntilMs: async () => 0,
    nextTurn: async () => undefined,
    async *scanLog() {
      yield messages.map((message) => ({ timeMs: 1, unit: 'a.service', message }))
    },
  }
  void sendPastLines(context, { units: ['a.service'], grep }, far).then(far.close)
  const all: string[] = []
  for (let message = await near.receive(); typeof message === 'string'; message = await near.receive())
    all.push(message)
  return all
}

it('masks secrets before it searches, so that a search reveals no part of one', async () => {
  const lines = ['password hunter22']
  expect((await sent(lines)).join()).toContain('password [secret]')
  expect((await sent(lines, 'password hun')).join()).not.toContain('password')
})

it('keeps each message below the limit of a WebSocket, whatever the lines', async () => {
  const lines = [...Array(499).fill('\0'.repeat(39)), '\0'.repeat(200_000), ...Array(2000).fill('')]
  expect(Math.max(...(await sent(lines)).map(({ length }) => length))).toBeLessThan(512 * 1024)
})
