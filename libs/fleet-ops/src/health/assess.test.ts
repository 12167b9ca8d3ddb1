/** Each cause of a problem in docs/reference/status.md, and the nearest cases that are no problem. */
import { type UnitStatusKind, unitStatusKinds } from '@cluster/fleet-api'
import { parseUnitOptions } from '@cluster/testing/support/api-cluster'
import { describe, expect, it } from 'vitest'
import { machinesById } from '../cluster/machine-label.ts'
import { readApplicationHealth } from './application-health.ts'
import { assessCluster } from './assess.ts'
import { readClusterFacts } from './facts.ts'
import { jobProblems } from './job-checks.ts'
import type { Finding, ProblemKind, UnitFinding } from './problem.ts'

/** How a cluster differs from a healthy one with the members m1, m2 and m3. */
type Difference = {
  /** The fields of m2, of its certificate, and of its store member. */
  readonly machine?: object
  readonly certificate?: object
  readonly member?: object
  readonly isDown?: true
  readonly store?: object
  readonly application?: object
  readonly facts?: object
}

const dayMs = 86_400_000
const inDays = (days: number): string => new Date(days * dayMs).toISOString()
const member = (at: number, more?: object) => ({
  ...{ id: `e${at}`, name: `m${at}`, peerUrls: [`https://10.0.0.${at}:2380`], votes: true, leads: at === 1, behind: 0 },
  ...more,
})
const web = { name: 'web@.service', size: 2, ready: 2, steps: 0 }
const newest = { number: 2, cause: { kind: 'apply' } }

/** The result has only the fields that the checks read, and so is not typed. */
function factsOf({ machine, certificate, member: ofMember, isDown, store, application, facts }: Difference) {
  const each = <Fields>(fieldsOf: (at: number) => Fields, more: object | undefined) =>
    [1, 2, 3].map((at) => ({ ...fieldsOf(at), ...(at === 2 && more) }))
  const knownMachines = each(
    (at) => ({ id: `m${at}`, hostName: `host${at}`, primaryIp: `10.0.0.${at}`, metadata: {}, state: 'up' }),
    { state: isDown ? 'lost' : 'up', ...machine },
  )
  const certificates = each(
    (at) => ({ machineId: `m${at}`, role: 'member', address: `10.0.0.${at}`, notAfter: inDays(1), isOverdue: false }),
    certificate,
  )
  return Object({
    ...{ nowMs: 0, unanswered: [], units: [], states: [], engine: { machineId: 'm1' }, knownMachines, certificates },
    machines: machinesById(Object(knownMachines.filter(({ id }) => !isDown || id !== 'm2'))),
    store: { mayFail: 1, members: each(member, ofMember), ...store },
    applications: [{ name: 'shop', state: 'done', wanted: 2, good: 1, newest, groups: [web], ...application }],
    ...facts,
  })
}

const silent = { behind: undefined }
const agent = { role: 'agent' }
const reboot = (more: object): Difference => ({ machine: { reboot: { state: 'cleared', requestedAtMs: 0, ...more } } })
const overlay = (own: object): Difference => ({
  facts: {
    knownMachines: [{ subnet: 'a', unreached: [] }, own].map((one, at) => ({
      ...{ id: `m${at + 1}`, primaryIp: `10.0.0.${at + 1}`, state: 'up' },
      overlay: { subnet: 'b', unreached: [], ...one },
    })),
  },
})
const secrets = (state: string, ...keys: readonly string[]): Difference => ({
  facts: { secrets: { key: { state }, secrets: keys.map((key) => ({ application: 'shop', name: 'pw', key })) } },
})
const copies = (count: number, failures: readonly object[] = []): Difference => ({
  application: { leastCopied: { path: 'big', copies: count, failures } },
})
const withDomain = (shop: object, ...edges: readonly object[]): Difference => {
  const common = { state: 'done', newest, groups: [web] }
  const served = { ...common, name: 'shop', groups: [{ ...web, domains: ['a.org'] }], ...shop }
  return { facts: { applications: [served, ...edges.map((edge) => ({ ...common, name: 'edge', ...edge }))] } }
}
const reserves = (allocated: object): Difference => ({
  machine: { capacity: { memory: 4, cpu: 100, gpu: 1 }, allocated },
})
const instancesOn = (...ids: readonly string[]): Difference => {
  const options = parseUnitOptions('[Service]\nExecStart=/bin/web\n[X-Fleet]\nMaxPer=machine=1\n')
  const units = ids.map((machineId, at) => ({ name: `a@${at}.service`, options, targetState: 'launched', machineId }))
  return { facts: { units } }
}
const runsOn = (machineId: string, line: string, machine: object, targetState = 'launched'): Difference => {
  const unit = { name: 'a.service', machineId }
  const options = parseUnitOptions(`[Unit]\nDescription=a.cluster.internal\n[Service]\n${line}\n`)
  return { machine, facts: { units: [{ ...unit, options, targetState }], states: [unit] } }
}
const [usesName, noNames] = ['Environment=DB=db.cluster.internal', { resolvesNames: false }]
const conflict = (more: object): Difference => ({
  store: { conflicts: [{ machine: 'm2', peerUrl: 'https://10.0.1.2:2380', ...more }] },
})
const failedRevision = { ...newest, failure: { unit: 'web@1.service', reason: { message: 'it has crashed' } } }

/** The causes in the states of units are below. remedies.test.ts and jobs.test.ts of fleetctl have those in jobs and data. */
type Code = Exclude<
  Finding['code'],
  | UnitFinding['code']
  | `${'backup' | 'restore' | 'verification' | 'run'}-failed`
  | `backup-${'late' | 'local'}`
  | 'interrupted'
  | 'diverged'
  | 'apart-from-data'
>
type Cause = { readonly kind: ProblemKind; readonly when: readonly Difference[]; readonly not?: readonly Difference[] }

// biome-ignore format: one line for each cause, as far as it fits
const causes: Readonly<Record<Code, Cause>> = {
  'second-cluster': { kind: 'second-cluster', when: ['restore', 'recover', 'image'].map((cause) => conflict({ kind: 'second-cluster', cause })) },
  'member-stale': { kind: 'store', when: ['rejoin', 'recover', 'replace', 'new-id'].map((remedy) => conflict({ kind: 'stale-member', remedy })) },
  'member-not-started': { kind: 'store', when: [{ member: { ...silent, name: '' } }] },
  'member-silent': { kind: 'store', when: [{ member: silent }, { member: { ...silent, votes: false } }, { member: { ...silent, name: '' }, store: { isExternal: true } }] },
  'member-learner': { kind: 'store', when: [{ member: { votes: false } }] },
  'member-stalled': { kind: 'store', when: [{ member: { stall: 'log' } }, { member: { stall: 'no-leader' } }] },
  'member-report': { kind: 'store', when: [{ member: { problems: ['the disk is full'] } }] },
  'local-store-down': { kind: 'store', when: [{ store: { localProblem: 'its log is damaged' } }] },
  'store-restored': { kind: 'store', when: [{ store: { restoredAtMs: 0 } }] },
  'no-tolerance': {
    kind: 'store-tolerance',
    when: [{ store: { mayFail: 0, members: [member(1), member(2)] } }, { store: { mayFail: 0 }, member: silent }],
    not: [{ store: { mayFail: 0, members: [member(1)] } }, { store: { mayFail: 0, members: [member(1), member(2, { votes: false })] } }],
  },
  'no-quorum': {
    kind: 'store-quorum',
    when: [{ store: { mayFail: -1, members: [member(1), member(2, silent)] } }, { store: { mayFail: -1, members: [member(1, { stall: 'log' })] } }],
  },
  'quorum-unknown': { kind: 'store-unknown', when: [{ store: { mayFail: -1, members: [member(1), member(2, silent), member(3, silent)] } }] },
  'members-unreached': {
    kind: 'unreachable',
    when: [{ store: { observer: 'm1' }, member: { unreachedPort: 2379 } }, { facts: { anomalies: { unreachedMembers: [{ machineId: 'm1', member: 'e2', port: 2379 }] } } }],
    not: [{ store: { observer: 'm1' }, member: { ...silent, unreachedPort: 2379 } }],
  },
  'overlay-unreachable': {
    kind: 'unreachable',
    when: ['any', 'full'].map((size) => overlay({ unreached: [{ subnet: 'a', port: 8472, size }] })),
    not: [overlay({ unreached: [{ subnet: 'of a machine that is down', port: 8472, size: 'any' }] })],
  },
  'forwarding-blocked': { kind: 'unreachable', when: [overlay({ blockingChain: 'ip filter FORWARD' })] },
  'not-serving': { kind: 'not-serving', when: [{ isDown: true }, { isDown: true, member: { ...silent, silence: 'certificate' } }] },
  backup: {
    kind: 'backup',
    when: [{ certificate: { backup: { isOverdue: true } } }, { certificate: { backup: { isOverdue: false, error: 'ENOSPC' } } }],
    not: [{ certificate: { backup: { isOverdue: false } } }, { isDown: true, certificate: { backup: { isOverdue: true } } }],
  },
  unanswered: { kind: 'unanswered', when: [{ facts: { unanswered: [{ subject: 'the steps', error: 'EIO' }] } }] },

  lost: { kind: 'away', when: [{ isDown: true, member: silent }, { isDown: true, member: silent, facts: { certificates: [] } }] },
  'shut-down': { kind: 'away', when: [{ isDown: true, member: silent, machine: { state: 'shut-down' } }] },
  awaited: { kind: 'away', when: [{ isDown: true, machine: { isAwaited: true } }] },
  revoked: { kind: 'away', when: [{ isDown: true, certificate: { machineId: 'm1' } }] },
  cordoned: { kind: 'machine', when: [{ machine: { cordon: 'cordoned' } }] },
  draining: { kind: 'machine', when: ['draining', 'drained'].map((state) => ({ machine: { cordon: 'draining', state } })) },
  'shutting-down': {
    kind: 'machine',
    when: [{ machine: { state: 'shutting-down' } }, { machine: { state: 'shutting-down', reboot: { state: 'wanted' } } }],
    not: [{ machine: { state: 'shutting-down', reboot: { state: 'cleared' } } }],
  },
  overcommitted: { kind: 'machine', when: [{ memory: 5 }, { gpu: 2 }, { tpu: 1 }].map(reserves), not: [reserves({ memory: 4, gpu: 1, cpu: 900 })] },
  'no-name-server': {
    kind: 'machine',
    when: [runsOn('m2', usesName, noNames)],
    not: [runsOn('m1', usesName, noNames), runsOn('m2', 'User=a', noNames), runsOn('m2', usesName, {}), runsOn('m2', usesName, noNames, 'loaded')],
  },
  'memory-pressure': { kind: 'machine', when: [{ machine: { memoryPressure: {} } }] },
  'over-limit': { kind: 'machine', when: [instancesOn('m2', 'm2')], not: [instancesOn('m1', 'm2')] },
  'too-old': { kind: 'machine', when: [{ machine: { versionSkew: 'too-old' } }], not: [{ machine: { versionSkew: 'behind' } }] },
  leftover: { kind: 'machine', when: [{ machine: { leftovers: [{ unit: 'a.service', processes: [] }] } }] },
  'host-name-taken': { kind: 'machine', when: [{ machine: { hostName: 'host1' }, certificate: agent }], not: [{ certificate: agent }] },
  stale: { kind: 'stale', when: [{ facts: { anomalies: { staleMachines: ['m2'] } } }] },
  'cannot-run-units': { kind: 'stale', when: ['systemd', 'disk'].map((cause) => ({ machine: { fault: { cause, detail: 'no' } } })) },
  'duplicate-id': { kind: 'duplicate-id', when: [{ facts: { anomalies: { duplicateMachines: [{ machineId: 'm2', primaryIp: '' }] } } }] },
  'reboot-failed': { kind: 'reboot', when: [reboot({ problem: 'denied' })] },
  'reboot-overdue': { kind: 'reboot', when: ['leaving', 'cleared'].map((state) => reboot({ state, isOverdue: true })), not: [reboot({})] },
  'no-address': { kind: 'address', when: [{ machine: { primaryIp: '' } }] },
  'address-lost': { kind: 'address', when: [{ certificate: { hasLostAddress: true } }] },
  'overlay-needs-ipv4': { kind: 'address', when: [{ machine: { overlayNeedsIpv4: true } }] },
  'address-mismatch': { kind: 'address-mismatch', when: [{}, agent].map((certificate) => ({ machine: { reportedIp: '10.9.9.9' }, certificate })) },
  'no-leader': { kind: 'engine', when: [{ facts: { engine: {} } }, { isDown: true, facts: { engine: { machineId: 'm2' } } }] },
  'engines-paused': { kind: 'engine', when: ['migration', 'moved', 'other'].map((cause) => ({ facts: { engine: { machineId: 'm1', pause: { cause, key: '/k' } } } })) },
  brake: { kind: 'brake', when: [{ facts: { brake: { kind: 'held', text: '' } } }], not: [{ facts: { brake: { kind: 'idle' } } }] },
  'certificate-not-renewed': { kind: 'certificate', when: [{ certificate: { isOverdue: true } }, { certificate: { ...agent, isOverdue: true } }] },
  'certificate-expiring': {
    kind: 'certificate',
    when: [{ isDown: true, certificate: { ...agent, isOverdue: true } }],
    not: [{ isDown: true, certificate: agent }, { isDown: true, certificate: { isOverdue: true } }],
  },
  'certificate-expired': {
    kind: 'certificate',
    when: [{ certificate: { ...agent, isOverdue: true, notAfter: inDays(-1) } }],
    not: [{ isDown: true, certificate: { isOverdue: true, notAfter: inDays(-1) } }],
  },
  'revocations-unconfirmed': {
    kind: 'certificate',
    when: [{ certificate: { hasCurrentCrl: false } }, { certificate: { ...agent, hasCurrentCrl: false } }],
    not: [{ isDown: true, certificate: { hasCurrentCrl: false } }],
  },
  'ca-key-missing': { kind: 'authority', when: [{ certificate: { hasCaKey: false } }], not: [{ certificate: { hasCaKey: true } }] },
  'rotation-waits': { kind: 'authority', when: [{ certificate: { holdsUpRotation: true } }, { isDown: true, certificate: { holdsUpRotation: true } }] },
  'ca-exposed': { kind: 'authority', when: [{ facts: { certificates: [{ machineId: 'm1', isCaExposed: true }] } }] },
  'ca-expiring': {
    kind: 'authority',
    when: [89, -1].map((days) => ({ facts: { certificates: [{ machineId: 'm1', caNotAfter: inDays(days) }] } })),
    not: [{ facts: { certificates: [{ machineId: 'm1', caNotAfter: inDays(91) }] } }],
  },
  'secret-key-lost': { kind: 'secrets', when: [secrets('lost'), secrets('none', 'current')], not: [secrets('none'), secrets('ready', 'current')] },
  'secret-unreadable': { kind: 'secrets', when: [secrets('ready', 'current', 'unknown')], not: [secrets('ready', 'current')] },

  halted: { kind: 'application', when: [{ application: { state: 'halted' } }] },
  'rolled-back': { kind: 'application', when: [{ application: { state: 'rolled-back' } }] },
  stuck: { kind: 'application', when: [{ application: { state: 'rolling', isStuck: true } }], not: [{ application: { state: 'rolling' } }] },
  'failed-later': {
    kind: 'application',
    when: [{ application: { newest: failedRevision, groups: [{ ...web, ready: 1 }] } }],
    not: [{ application: { newest: failedRevision } }],
  },
  'no-edge': {
    kind: 'application',
    when: [{ ...withDomain({}), machine: { metadata: { edge: 'true' } } }, withDomain({}, { health: 'stopped' }), withDomain({}, { state: 'destroying' })],
    not: [withDomain({}), { ...withDomain({}), machine: { metadata: { edge: 'nginx' } } }, withDomain({ health: 'stopped' }, { health: 'stopped' }), withDomain({}, {})],
  },
  'file-lost': { kind: 'application', when: [copies(0)] },
  'few-copies': { kind: 'application', when: [copies(1), copies(2, [{ machine: 'm3', text: 'its disk is full' }])], not: [copies(2)] },
}

it('a healthy cluster has no problem', () => expect(assessCluster(factsOf({})).problems).toEqual([]))

it.each(Object.entries(causes))('status reports %s in each of its cases, and in no other', (code, cause) => {
  const kindsIn = (difference: Difference) =>
    assessCluster(factsOf(difference)).problems.flatMap((problem) => (problem.code === code ? problem.kind : []))
  const { kind, when, not = [] } = cause
  expect([when.map(kindsIn), not.map(kindsIn)]).toEqual([when.map(() => [kind]), not.map(() => [])])
})

it.each(Object.entries(causes).filter(([, { kind }]) => /^(store|second-cluster)/.test(kind)))(
  'status reports %s also while machines and units cannot be read',
  (code, { when }) => {
    for (const { store } of when.map(factsOf))
      expect(assessCluster({ store, unanswered: [] }).problems).toContainEqual(expect.objectContaining({ code }))
  },
)

describe('a unit', () => {
  const unit = 'web@1.service'
  const step = (ageMs: number): Difference => {
    const transitions = [{ unit, machineId: 'm2', ageMs, cause: { kind: 'move', message: 'move' } }]
    return { facts: { steps: { requests: [], groups: [], transitions } } }
  }
  const update = (group: object, more?: object): Difference => ({
    application: { state: 'rolling', groups: [{ ...web, ready: 1, steps: 1, ...group }], ...more },
  })
  /** The work that may excuse a unit on m2. */
  const work = { step: step(24_000), update: update({}), reboot: reboot({}) }
  const excusingNothing = [
    {},
    step(25_000),
    update({ size: 3 }),
    update({ size: 1, ready: 0 }),
    update({}, { isStuck: true }),
    reboot({ state: 'wanted' }),
    reboot({ state: 'leaving' }),
    reboot({ isOverdue: true }),
  ]

  const statuses: Readonly<Record<UnitStatusKind, readonly [ProblemKind?, ...(keyof typeof work)[]]>> = {
    unreadable: ['unreadable'],
    failed: ['failed'],
    restarting: ['restarting'],
    'not-ready': ['not-ready', 'update', 'reboot'],
    stopped: ['stopped', 'step', 'reboot'],
    stray: ['stray', 'step', 'reboot'],
    outdated: ['outdated', 'update', 'reboot'],
    'not-loaded': ['not-loaded', 'step', 'update', 'reboot'],
    stopping: ['stopped', 'step', 'update', 'reboot'],
    starting: ['starting', 'step', 'update', 'reboot'],
    pulling: ['starting', 'step', 'update', 'reboot'],
    waiting: ['waiting', 'step', 'update', 'reboot'],
    // The problem `stale` of its machine names it.
    unknown: [],
    running: [],
    finished: [],
    skipped: [],
    loaded: [],
    inactive: [],
  }

  it.each(unitStatusKinds)('that is %s is a problem or not, and only its listed work excuses it', (kind) => {
    const [problem, ...excuses] = statuses[kind]
    const healths = () => [Object({ name: unit, machineId: 'm2', kind })]
    const problemIn = (difference: Difference) =>
      assessCluster(factsOf(difference), Object({ healths })).problems.find(({ about }) => about === unit)?.kind
    expect(excusingNothing.map(problemIn)).toEqual(excusingNothing.map(() => problem))
    if (problem === undefined) return
    expect(Object.entries(work).flatMap(([name, each]) => (problemIn(each) ? [] : name))).toEqual(excuses)
  })

  const withReport = (report: object) => ({ state: { activeState: 'active', report } })
  it.each<[string, object, keyof typeof work, boolean]>([
    [
      'is starting its health check',
      { kind: 'not-ready', ...withReport({ health: { status: 'starting' } }) },
      'step',
      true,
    ],
    ['fails its health check', { kind: 'not-ready', ...withReport({ health: { status: 'failing' } }) }, 'step', false],
    [
      'has stopped for a reason',
      { kind: 'stopped', ...withReport({ reason: { kind: 'ended', text: '' } }) },
      'step',
      false,
    ],
    ['is global, and down on another machine', { kind: 'stopped', isGlobal: true, machineId: 'm3' }, 'step', false],
    ['is a stray on another machine', { kind: 'stray', machineId: 'm3' }, 'step', false],
    ['is down on another machine', { kind: 'stopped', machineId: 'm3' }, 'reboot', false],
    [
      'cannot fetch its image',
      { kind: 'pulling', ...withReport({ fetch: { reason: { text: '' } } }) },
      'update',
      false,
    ],
  ])('that %s is excused by work or not', (_, health, name, isExcused) => {
    const healths = () => [Object({ name: unit, machineId: 'm2', ...health })]
    const { problems } = assessCluster(factsOf(work[name]), Object({ healths }))
    expect(problems.some(({ about }) => about === unit)).toBe(!isExcused)
  })
})

it.each<[string, string, string, object, string | undefined]>([
  ['interrupted', 'launched', 'inactive', {}, 'interrupted'],
  ['interrupted', 'loaded', 'inactive', {}, 'interrupted'],
  ['interrupted', 'loaded', 'activating', {}, 'interrupted'],
  ['interrupted', 'inactive', 'inactive', {}, undefined],
  ['failed', 'loaded', 'inactive', {}, 'run-failed'],
  // The state of the unit shows these failures.
  ['failed', 'loaded', 'failed', {}, undefined],
  ['failed', 'loaded', 'inactive', { reason: {} }, undefined],
  ['failed', 'loaded', 'activating', { restartLoop: {} }, undefined],
])(
  'a job whose last run is %s, and which is %s and %s with %j, has the problem %s',
  (result, targetState, activeState, report, code) => {
    const run = (machineId: string, result: string) => ({ machineId, result, atMs: 0 })
    const job = { name: 'job.service', machineId: 'm1' }
    const units = [
      { ...job, options: [], targetState, lastRuns: [run('m1', 'success'), run('m2', result)] },
      { name: 'job.timer', options: [] },
    ]
    const states = [{ ...job, activeState, subState: '', report }]
    expect(jobProblems(Object({ units, states, applications: [] })).map((problem) => problem.code)).toEqual(
      code ? [code] : [],
    )
  },
)

it.each([
  ...['store', 'listMachines', 'listUnits', 'listStates', 'listKnownMachines', 'engine', 'brake', 'anomalies'],
  ...['certificates', 'listApplications', 'listHomes', 'listSteps', 'listSecrets'],
])('status reports that fleetd has not answered %s, and does not take that for an empty answer', async (failing) => {
  const answer = async (method: string | symbol) => {
    if (method === failing) throw new Error('EIO')
    return method === 'store' ? { mayFail: 1 } : []
  }
  const fleet = new Proxy({}, { get: (_, method) => () => answer(method) })
  expect((await readClusterFacts(Object({ fleet }))).unanswered).toMatchObject([{ error: 'EIO' }])
})

it.each<[string, object, boolean]>([
  ['is ready', {}, true],
  ['is updating', { health: 'updating', state: 'rolling' }, true],
  ['is stopped', { health: 'stopped', groups: [] }, true],
  ['is degraded', { health: 'degraded' }, false],
  ['is halted', { state: 'halted' }, false],
  ['was rolled back', { state: 'rolled-back' }, false],
  ['is stuck', { health: 'updating', state: 'rolling', isStuck: true }, false],
  [
    'has a spare that keeps crashing',
    { groups: [{ ...web, instances: [{ role: 'spare', status: { kind: 'restarting' } }] }] },
    false,
  ],
  ['has lost a large file', { leastCopied: { path: 'big', copies: 0, failures: [] } }, false],
  ['has a failed backup', { groups: [{ ...web, name: 'fleet-backup-db.service', instances: [] }] }, false],
])('the status of an application that %s is healthy or not', async (_, more, isHealthy) => {
  const lastRun = { endedAtMs: 1, failure: { kind: 'failed', text: 'no' } }
  const backups = [{ application: 'shop', unit: 'db.service', job: 'fleet-backup-db.service', copies: [], lastRun }]
  const fleet = { listUnits: async () => [], store: async () => undefined, listHomes: async () => ({ backups }) }
  const status = { name: 'shop', health: 'ready', state: 'done', newest, groups: [{ ...web, instances: [] }], ...more }
  expect((await readApplicationHealth(Object({ fleet }), Object(status))).isHealthy).toBe(isHealthy)
})
