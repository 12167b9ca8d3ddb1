import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { it, vi } from 'vitest'
import { startGrpcServer } from './grpc-server.ts'

it('the example in the README runs and prints what the README says', async () => {
  await using server = await startGrpcServer(async ({ messages, send, end }) => {
    for await (const question of messages) {
      if (question.length > 0) return end(5, 'unknown service')
      send(Buffer.from('0801', 'hex'))
    }
    end(0)
  })
  vi.stubEnv('SERVER', server.url)
  await expectReadmeExample(import.meta.url)
  vi.unstubAllEnvs()
})
