import { createMessageSocketPair } from '@cluster/http'
import { systemClock } from '@cluster/prelude'
import type { JournalScan } from '@cluster/unit-manager'
import { expect, it } from 'vitest'
import { createSecretMask } from '../agent/secret-mask.ts'
import { sendPastLines } from './send-log.ts'

/** The messages that a machine sends for these lines of a unit whose secret is `hunter22`. */
async function sent(messages: readonly string[], grep?: string, sinceMs?: number): Promise<readonly string[]> {
  const [near, far] = createMessageSocketPair()
  const context = {
    clock: systemClock,
    masker: async () => createSecretMask(['hunter22']),
    unmaskedUntilMs: async () => 0,
    nextTurn: async () => undefined,
    async *scanLog({ sinceMs = 0, untilMs = 0 }: JournalScan) {
      if (sinceMs > untilMs) throw new Error('--since= must be before --until=')
      yield messages.map((message) => ({ timeMs: 1, unit: 'a.service', message }))
    },
  }
  void sendPastLines(context, { units: ['a.service'], grep, sinceMs }, far).then(far.close, far.close)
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

it('masks a secret that a colour interrupts, because readers drop the colour', async () => {
  const lines = ['password \x1b[31mhunt\x1b[0mer22', '\x1b[31mhunter22\x1b[0m']
  expect(JSON.parse((await sent(lines))[1] ?? '').lines).toMatchObject([
    { message: 'password [secret]' },
    { message: '\x1b[31m[secret]\x1b[0m' },
  ])
  expect((await sent(lines, 'password hun')).join()).not.toContain('password')
})

it('searches the text of a line without its colours', async () => {
  const lines = ['\x1b[31mERROR\x1b[0m: no table']
  expect((await sent(lines, 'ERROR: no')).join()).toContain('no table')
  expect((await sent(lines, '31')).join()).not.toContain('no table')
})

it("a range that begins after the machine's present time has no lines", async () => {
  const replies = await sent(['one'], undefined, systemClock.nowMs() + 3_600_000)
  expect(replies.map((reply) => JSON.parse(reply).kind)).toEqual(['start', 'end'])
})

it('keeps each message below the limit of a WebSocket, whatever the lines', async () => {
  const lines = [...Array(499).fill('\0'.repeat(39)), '\0'.repeat(200_000), ...Array(2000).fill('')]
  expect(Math.max(...(await sent(lines)).map(({ length }) => length))).toBeLessThan(512 * 1024)
})
