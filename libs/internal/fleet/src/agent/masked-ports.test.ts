import { expect, it } from 'vitest'
import { withMaskedMessages } from './masked-ports.ts'
import { createSecretMask } from './secret-mask.ts'

it('a secret that a colour interrupts does not reach the store', async () => {
  const readLog = withMaskedMessages(
    async function* ({ unit }) {
      yield { timeMs: 1, unit, message: 'password hunt\x1b[0mer22' }
    },
    { masker: async () => createSecretMask(['hunter22']), unmaskedUntilMs: async () => 0 },
  )
  const messages: string[] = []
  for await (const { message } of readLog({ unit: 'a.service', lines: 1 })) messages.push(message)
  expect(messages).toEqual(['password [secret]'])
})
