/** The recordings of `etcd-v3` are from etcd 3.4, and kvd claims 3.5. These are the steps in which the two differ. */
import type { Deviation, Difference } from '../vector-set.ts'

/** Steps that wait for a message which 3.5 does not send, with the time to wait for it in ms. */
export const unansweredSteps: Readonly<Record<string, Readonly<Record<number, number>>>> = {
  'watch-progress-empty': { 4: 500 },
  'gw-watch-special': { 12: 500 },
}

const deviation = (script: string, reason: string, outcome: readonly Difference[]): Deviation => ({
  set: 'etcd-v3',
  case: `${script}.json: ${script}`,
  reason,
  outcome,
})

/** The revision at which a script begins. */
const header = { revision: 5 }

/** The steps that call Alarm, by script. */
const alarmSteps = {
  'auth-all-keys': [23],
  'flag-quota': [2],
  'maintenance-alarm': [1, 2, 3, 4, 5, 6, 8, 9, 10, 11, 12, 13],
  'maintenance-corrupt': [2, 13],
  'maintenance-nospace': [4, 17],
  'maintenance-nospace-nested': [2, 4],
}

/** etcd 3.5.16 still answers as recorded; 3.5.30 does not. */
export const laterDeviations: readonly Deviation[] = [
  deviation('auth-lease', 'since a later 3.5, renewing a lease needs a token', [
    { at: 'step 25 response', expected: { header: { revision: { $rev: 4 } }, ID: 21, TTL: 600 }, actual: undefined },
  ]),
]

export const etcdV3Deviations: readonly Deviation[] = [
  ...Object.entries(alarmSteps).map(([script, steps]) =>
    deviation(
      script,
      'since 3.5, the response of Alarm has a header',
      steps.map((step) => ({ at: `step ${step} response.header`, expected: undefined, actual: 'a header' })),
    ),
  ),
  deviation('auth-enable', 'since 3.5, a token is ignored while authentication is disabled', [
    { at: 'step 12 response', expected: undefined, actual: { header } },
    { at: 'step 12 error', expected: { code: 16, message: 'etcdserver: invalid auth token' }, actual: undefined },
  ]),
  deviation(
    'unknown-calls',
    'since 3.5, Downgrade and AuthStatus exist; the script reads the auth revision as dbSize',
    [
      { at: 'step 3 error.code', expected: 12, actual: 3 },
      { at: 'step 4 response', expected: undefined, actual: { header, dbSize: 1 } },
      { at: 'step 4 error', expected: { code: 12, message: '<any>' }, actual: undefined },
    ],
  ),
  deviation('watch-progress-empty', 'since 3.5, a stream without watchers gets no answer to a progress request', [
    { at: 'step 4 response', expected: { header: { revision: { $rev: 1 } }, watch_id: -1 }, actual: undefined },
  ]),
]

const gatewayDeviation = (...args: Parameters<typeof deviation>): Deviation => ({
  ...deviation(...args),
  set: 'etcd-v3-gateway',
})

export const etcdV3GatewayDeviations: readonly Deviation[] = [
  gatewayDeviation(
    'gw-maintenance',
    'since 3.5, the response of Alarm has a header',
    [2, 3, 5].map((step) => ({ at: `step ${step} body.header`, expected: undefined, actual: 'a header' })),
  ),
  gatewayDeviation('gw-plain', 'the v2 API is served by default; since 3.5, /health has a reason', [
    { at: 'step 2 body.reason', expected: undefined, actual: '' },
    { at: 'step 4 status', expected: 404, actual: 200 },
    { at: 'step 4 body', expected: '404 page not found\n', actual: { action: 'get', node: { dir: true } } },
  ]),
  gatewayDeviation('gw-watch-special', 'since 3.5, a stream without watchers gets no answer to a progress request', [
    {
      at: 'step 12 response',
      expected: { result: { header: { revision: { $rev: 2 } }, watch_id: '-1' } },
      actual: undefined,
    },
  ]),
]
