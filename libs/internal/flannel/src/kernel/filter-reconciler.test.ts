import { expect, it } from 'vitest'
import { createFirewallReconciler } from './filter-reconciler.ts'

const signal = new AbortController().signal
const wanted = { network: '10.5.0.0/16', subnet: '10.5.1.0/24', masquerade: true, forward: true }

it('logs a failure once and retries; the retry is not logged as a repair', async () => {
  const refusal = new Error('no rights')
  const answers: (readonly string[] | Error)[] = [refusal, refusal, ['+ rule'], [], ['+ rule']]
  const told: string[] = []
  const keeper = createFirewallReconciler(
    {
      sync: async () => {
        const answer = answers.shift() ?? []
        if (answer instanceof Error) throw answer
        return answer
      },
      remove: async () => undefined,
    },
    () => wanted,
    { filterSet: ({ why }) => told.push(why), filterFailed: (error) => told.push(String(error)) },
  )
  const problems: (string | undefined)[] = []
  for (let round = 0; round < 5; round++) {
    await keeper.sync(signal)
    problems.push(keeper.problem())
  }
  expect(problems).toEqual(['no rights', 'no rights', undefined, undefined, undefined])
  expect(told).toEqual(['Error: no rights', 'start', 'repair'])
})
