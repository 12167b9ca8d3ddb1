import { createGrpcClient, field, message, method } from '@cluster/grpc'

// A call as its .proto file has it: what it takes, what it answers, and where it is.
const question = message('HealthCheckRequest', { service: field.text(1) })
const answer = message('HealthCheckResponse', { status: field.int64(1) })
const check = method('/grpc.health.v1.Health/Check', question, answer)

const client = createGrpcClient({ url: process.env['SERVER'] ?? 'http://127.0.0.1:2379' })
const { status } = await client.call(check, { service: '' }, { timeoutMs: 5000 })
console.log(status === 1 ? 'the server serves' : 'the server does not serve')

await client.call(check, { service: 'bakery' }).catch(({ code, details }) => console.log(code, '-', details))
await client.close()
