import { expect, it } from 'vitest'
import { type EndpointAttempt, failOver } from './failover.ts'

async function run(isIdempotent: boolean, attempts: Readonly<Record<string, EndpointAttempt<string, string>>>) {
  const reports: string[] = []
  const endpoints = {
    inOrder: () => Object.keys(attempts),
    succeeded: (endpoint: string) => void reports.push(`${endpoint} succeeded`),
    failed: (endpoint: string) => void reports.push(`${endpoint} failed`),
  }
  const result = await failOver(endpoints, { isIdempotent }, async (endpoint) => attempts[endpoint] ?? answered)
  return { result, reports }
}

const answered = { kind: 'answered', value: 'v' } as const
const unreachable = { kind: 'failed', failure: 'unreachable', mayHaveExecuted: false } as const
const timedOut = { kind: 'failed', failure: 'timeout', mayHaveExecuted: true } as const

it('retries an idempotent request after any failure, and stops at the first answer', async () => {
  expect(await run(true, { a: timedOut, b: answered, c: answered })).toEqual({
    result: { ok: true, value: 'v' },
    reports: ['a failed', 'b succeeded'],
  })
})

it('does not retry a write that may have been executed', async () => {
  expect(await run(false, { a: unreachable, b: timedOut, c: answered })).toEqual({
    result: { ok: false, error: { failures: ['unreachable', 'timeout'], ambiguous: 'timeout' } },
    reports: ['a failed', 'b failed'],
  })
})

it('does not count a rejection against a healthy endpoint', async () => {
  expect(await run(false, { a: { ...unreachable, failure: 'no space', isHealthy: true } })).toEqual({
    result: { ok: false, error: { failures: ['no space'] } },
    reports: [],
  })
})
