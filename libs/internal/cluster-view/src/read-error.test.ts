import { FleetApiError } from '@cluster/fleet-api'
import { expect, it } from 'vitest'
import { describeReadError } from './read-error.ts'

const id = 'a'.repeat(32)
const answered = (code: FleetApiError['code'], status: number, message: string, hint?: string, cause?: string) =>
  new FleetApiError(code, `GET /fleet/v1/x at m1: HTTP ${status}: ${message}`, {
    answer: { status, message, body: '', code: cause, reasons: hint?.split('\n') ?? [] },
    hint,
  })

it.each([
  [
    answered('fleet-api/unavailable', 503, 'no etcd', 'see the log'),
    ['This cannot be read while the store is unavailable.'],
  ],
  [
    answered('fleet-api/server-failed', 500, '', 'no answer', 'kv/timeout'),
    ['This cannot be read while the store is unavailable.'],
  ],
  [answered('fleet-api/refused', 409, `machine ${id} does not answer`), ['Machine m2 does not answer.']],
  [
    answered('fleet-api/server-failed', 500, 'fleetd is busy', 'try again\nor look with: fleetctl status'),
    ['fleetd is busy.', 'Try again.', 'Or look with: fleetctl status'],
  ],
  [new Error('web@1.service is odd'), ['web@1.service is odd.']],
])('%s is told without the request and without IDs', (error, lines) =>
  expect(describeReadError(error, { withLabels: (text) => text.replace(id, 'm2') })).toEqual(lines),
)
