/** `npm run bench -- NAME`: measures one claim and prints the report. docs/benchmarks.md has the current figures. */
import { execFileSync } from 'node:child_process'
import { tmpdir } from 'node:os'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { agentBenchCases, benchAgents } from './agents/agents.ts'
import { benchArtifacts } from './artifacts/artifacts.ts'
import { type BenchContext, type Report, reportHeading } from './bench.ts'
import { benchConsole, consoleBenchCases } from './console/console.ts'
import { benchData, dataBenchCases } from './data/data.ts'
import { benchDns } from './dns/dns.ts'
import { attackNames } from './hostile/attacks.ts'
import { benchHostile } from './hostile/hostile.ts'
import { benchKv, kvBenchCases, kvBenchCasesFor } from './kv/kv.ts'
import { benchSteady } from './kv/steady.ts'
import { benchKv3, kv3BenchCases } from './kv3/kv3.ts'
import { benchLogs } from './logs/logs.ts'
import { benchOverlay, overlayBenchCases } from './overlay/overlay.ts'
import { peersBenchCases } from './peers/measure.ts'
import { benchPeers, isSystemName } from './peers/peers.ts'
import { benchReaction, reactionBenchCases } from './reaction/reaction.ts'
import { benchRollout, rolloutBenchCases } from './rollout/rollout.ts'
import { benchScale, scaleBenchCases } from './scale/scale.ts'
import { benchScheduler, compareSchedulers, importBaselinePlanner, schedulerBenchCases } from './scheduler/scheduler.ts'
import { reportSizes } from './sizes/sizes.ts'
import { benchStart } from './start/start.ts'
import { benchUnits } from './units/units.ts'

const usage = `usage: bench NAME [options]

Measures one thing and prints a report in Markdown. docs/benchmarks.md has the current figures.

all        every command of docs/benchmarks.md in turn; saves the reports in dist/bench. Only by npm run, without options
peers      our package, Nomad and Swarm in turns on four systemd machines; needs root, 8 GiB and about 23 minutes
  --only PART     ${peersBenchCases.join(', ')}
  --system NAME   ours, nomad, swarm, or the path of another .deb of ours (repeatable; default the first three)
  --instances N   instances in the part "hundred" (100)
  --defaults-only leave out the tuned settings of Nomad and Swarm
  --json FILE     also write the figures to this file, after each system
  --run COMMAND   run this on the host after a system's parts, while its machines are up; it gets CLUSTER_LAB_NAME
kv         kvd and etcd 3.4 in turns: durable writes and reads through the v2 API
  --only PART     ${kvBenchCases.join(', ')} (repeatable; default all)
  --rounds N      rounds for each server (5)
  --seconds N     length of a round (5)
  --connections N connections in the part "throughput" (64)
  --keys N        keys in the part "million" (1000000)
  --watchers N    watchers in the part "watchers" (10000)
  --tls           clients connect over TLS; not with --members
  --members N     clusters of N members; clients connect to the leader (1). "million" needs 1, "failover" 3 or more
  --baseline DIR  compare with the kvd of another built checkout instead of etcd
kv3        kvd and etcd 3.5 in turns, through the v3 API
  --only PART     ${kv3BenchCases.join(', ')}; "kubernetes" needs its programs, or micromamba
  --rounds N, --seconds N, --keys N, --watchers N   as above
  --objects N     config maps in the part "kubernetes" (2000)
steady     three kvd with many keys at 80 % of their highest load: is there an election?
  --minutes N     (10)
  --keys N, --connections N   as above
hostile    kvd while thousands of clients send without end, do not read, or leave TLS handshakes open
  --only PART     ${attackNames.join(', ')}
  --clients N     clients of each kind (5000)
  --seconds N     how long they stay (5)
agents     what idle machines of a large cluster ask of the store and of systemd; also on etcd by both of its APIs
  --only PART     ${agentBenchCases.join(', ')}
  --machines N    machines in the cluster (1000)
  --units N       units in the cluster (10000)
  --seconds N     how long to count (5; use 60 for exact figures)
scale      a large cluster as the package sets it up: start, idle, a lost machine, a power cut of all
  --only PART     cost (of an instance), virtual (time), real (time), whole (virtual, a tenth of the size, without slices)
  --agents N      the size of the larger cluster in cost; the smaller one has a tenth (200)
  --machines N, --units N   as above
  --ttl N         agent_ttl in seconds; raise it on a slow or busy computer (5)
reaction   how soon a unit is active after a start and after a power cut, on systemd machines; needs root
  --only PART     ${reactionBenchCases.join(', ')}; CLUSTER_LAB_STORE chooses the store
  --rounds N      as above
rollout    the time that a step of an update adds, the writes for a global unit, and the cost of health checks
  --only PART     ${rolloutBenchCases.join(', ')}
  --rounds N, --machines N, --seconds N   as above; "checks" takes at least 10 s
data       how long move --with-data stops a unit with 1 GiB, beside restic alone; needs root and 6 GiB of disk
  --only PART     ${dataBenchCases.join(', ')}
  --rounds N      as above
artifacts  1 GiB to three members by fleetctl apply, beside curl; needs 6 GiB of disk for each round
  --rounds N      as above, but at most 3
logs       how soon fleetctl logs -f shows a line, and its rate beside journalctl; needs root
  --rounds N      as above
scheduler  placing units, reacting to changes, explaining and predicting
  --only PART     ${schedulerBenchCases.join(', ')}
  --baseline DIR  in place of the parts: compare with the planner of another built checkout
  --rounds N      as above
console    the console in headless Chromium, through fleetctl console, on a large cluster
  --only PART     ${consoleBenchCases.join(', ')}
  --rounds N, --machines N, --units N, --seconds N   as above
  --changes N     changes in the part "memory" (1800000: an hour at 500 a second)
overlay    flanneld in network namespaces: throughput, start, routes to new machines; needs root
  --only PART     ${overlayBenchCases.join(', ')}
  --rounds N, --seconds N   as above
dns        the name server and dnsmasq in turns, each on one core
  --rounds N, --seconds N   as above
start      how soon the command lines answer, compared with Node alone
  --rounds N      as above
sizes      the bytes of the browser libraries, and of the code that fleetctl loads
units      reading and writing unit files, compared with npm's ini
  --rounds N, --seconds N   as above

--folder DIR      where data directories are made (the system's temporary folder)
`

type Numbers = Readonly<
  Record<
    | 'rounds'
    | 'seconds'
    | 'connections'
    | 'keys'
    | 'watchers'
    | 'objects'
    | 'clients'
    | 'machines'
    | 'units'
    | 'members'
    | 'ttl'
    | 'agents'
    | 'minutes'
    | 'changes'
    | 'instances',
    number
  >
>

type Options = Numbers & {
  readonly isSecure: boolean
  readonly baseline: string | undefined
  readonly systems: readonly string[]
  readonly isDefaultsOnly: boolean
  readonly jsonFile: string | undefined
  readonly hostCommand: string | undefined
}

type Bench = {
  readonly title: string
  /** What `--only` may name. */
  readonly parts: readonly string[]
  readonly run: (only: readonly string[], options: Options, context: BenchContext) => Report | Promise<Report>
}

/** The parts that `--only` names, or all. */
const chosen = <Part extends string>(parts: readonly Part[], only: readonly string[]): readonly Part[] =>
  parts.filter((part) => only.length === 0 || only.includes(part))

const benches: Readonly<Record<string, Bench>> = {
  peers: {
    title: 'peers: our package, Nomad and Swarm',
    parts: peersBenchCases,
    run: (only, options, context) => benchPeers({ ...options, parts: chosen(peersBenchCases, only) }, context),
  },
  kv: {
    title: 'kv: kvd and etcd 3.4',
    parts: kvBenchCases,
    run: (only, numbers, context) =>
      benchKv({ ...numbers, parts: chosen(kvBenchCasesFor(numbers.members), only) }, context),
  },
  kv3: {
    title: 'kv3: kvd and etcd 3.5',
    parts: kv3BenchCases,
    run: (only, numbers, context) => benchKv3({ ...numbers, parts: chosen(kv3BenchCases, only) }, context),
  },
  steady: {
    title: 'steady: three kvd under load',
    parts: [],
    run: (_, numbers, context) => benchSteady(numbers, context),
  },
  hostile: {
    title: 'hostile: kvd under attack by its clients',
    parts: attackNames,
    run: (only, { clients, seconds }, context) =>
      benchHostile({ parts: chosen(attackNames, only), clients, seconds }, context),
  },
  agents: {
    title: 'agents: idle machines among many',
    parts: agentBenchCases,
    run: (only, { machines, units, seconds }, context) =>
      benchAgents({ parts: chosen(agentBenchCases, only), machines, units, seconds }, context),
  },
  scale: {
    title: 'scale: a large cluster',
    parts: scaleBenchCases,
    run: (only, { machines, units, ttl, agents }, context) =>
      benchScale(
        { parts: chosen(scaleBenchCases, only), machines, units, ttl: ttl === 5 ? undefined : ttl, agents },
        context,
      ),
  },
  reaction: {
    title: 'reaction: starts and failovers on systemd machines',
    parts: reactionBenchCases,
    run: (only, { rounds }, context) => benchReaction({ parts: chosen(reactionBenchCases, only), rounds }, context),
  },
  rollout: {
    title: 'rollout: steps of updates, and health checks',
    parts: rolloutBenchCases,
    run: (only, numbers, context) => benchRollout({ ...numbers, parts: chosen(rolloutBenchCases, only) }, context),
  },
  data: {
    title: 'data: the pause of a move, and restic alone',
    parts: dataBenchCases,
    run: (only, { rounds }, context) => benchData({ parts: chosen(dataBenchCases, only), rounds }, context),
  },
  artifacts: {
    title: 'artifacts: fleetctl apply and curl',
    parts: [],
    run: (_, { rounds }, context) => benchArtifacts({ rounds: Math.min(rounds, 3) }, context),
  },
  logs: {
    title: 'logs: fleetctl logs and journalctl',
    parts: [],
    run: (_, { rounds }, context) => benchLogs({ rounds }, context),
  },
  scheduler: {
    title: 'scheduler: placing units, reacting to changes, explaining and predicting',
    parts: schedulerBenchCases,
    run: async (only, { rounds, baseline }, context) =>
      baseline === undefined
        ? benchScheduler({ parts: chosen(schedulerBenchCases, only), rounds, shrink: 1 }, context)
        : compareSchedulers(await importBaselinePlanner(baseline), { rounds, shrink: 1 }, context),
  },
  console: {
    title: 'console: a large cluster in a browser',
    parts: consoleBenchCases,
    run: (only, numbers, context) => benchConsole({ ...numbers, parts: chosen(consoleBenchCases, only) }, context),
  },
  overlay: {
    title: 'overlay: flanneld in network namespaces',
    parts: overlayBenchCases,
    run: (only, { rounds, seconds }, context) =>
      benchOverlay({ parts: chosen(overlayBenchCases, only), rounds, seconds }, context),
  },
  dns: {
    title: 'dns: the name server and dnsmasq',
    parts: [],
    run: (_, numbers, context) => benchDns(numbers, context),
  },
  start: {
    title: 'start: how soon command lines answer',
    parts: [],
    run: (_, { rounds }, context) => benchStart({ rounds, starts: 3 }, context),
  },
  sizes: {
    title: 'sizes: browser libraries and fleetctl',
    parts: [],
    run: (_only, _numbers, context) => reportSizes(context),
  },
  units: {
    title: 'units: reading and writing unit files',
    parts: [],
    run: (_, numbers, context) => benchUnits(numbers, context),
  },
}

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      only: { type: 'string', multiple: true, default: [] },
      rounds: { type: 'string', default: '5' },
      seconds: { type: 'string', default: '5' },
      connections: { type: 'string', default: '64' },
      keys: { type: 'string', default: '1000000' },
      watchers: { type: 'string', default: '10000' },
      objects: { type: 'string', default: '2000' },
      clients: { type: 'string', default: '5000' },
      machines: { type: 'string', default: '1000' },
      units: { type: 'string', default: '10000' },
      ttl: { type: 'string', default: '5' },
      agents: { type: 'string', default: '200' },
      members: { type: 'string', default: '1' },
      minutes: { type: 'string', default: '10' },
      changes: { type: 'string', default: '1800000' },
      instances: { type: 'string', default: '100' },
      baseline: { type: 'string' },
      system: { type: 'string', multiple: true, default: ['ours', 'nomad', 'swarm'] },
      'defaults-only': { type: 'boolean', default: false },
      json: { type: 'string' },
      run: { type: 'string' },
      folder: { type: 'string' },
      tls: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  })
  if (values.help) {
    process.stdout.write(usage)
    return 0
  }
  const [name = '', ...more] = positionals
  const bench = Object.hasOwn(benches, name) ? benches[name] : undefined
  const numbers: Numbers = {
    rounds: Number(values.rounds),
    seconds: Number(values.seconds),
    connections: Number(values.connections),
    keys: Number(values.keys),
    watchers: Number(values.watchers),
    objects: Number(values.objects),
    clients: Number(values.clients),
    machines: Number(values.machines),
    units: Number(values.units),
    ttl: Number(values.ttl),
    agents: Number(values.agents),
    members: Number(values.members),
    minutes: Number(values.minutes),
    changes: Number(values.changes),
    instances: Number(values.instances),
  }
  const unknown = values.only.find((part) => !bench?.parts.includes(part))
  if (
    bench === undefined ||
    more.length > 0 ||
    unknown !== undefined ||
    (name === 'kv' && chosen(kvBenchCasesFor(numbers.members), values.only).length < new Set(values.only).size) ||
    (name === 'console' && numbers.machines < 3) ||
    !values.system.every(isSystemName) ||
    (values.tls && numbers.members > 1) ||
    Object.values(numbers).some((one) => !(one >= 1))
  ) {
    const problem = bench === undefined || unknown === undefined ? '' : `no part is called ${unknown}\n`
    process.stderr.write(`${problem}${usage}`)
    return 2
  }
  const root = fileURLToPath(new URL('../../../', import.meta.url))
  const report = await bench.run(
    values.only,
    {
      ...numbers,
      isSecure: values.tls,
      baseline: values.baseline,
      systems: values.system,
      isDefaultsOnly: values['defaults-only'],
      jsonFile: values.json,
      hostCommand: values.run,
    },
    {
      root,
      folder: values.folder ?? tmpdir(),
      say: (line: string) => void process.stderr.write(`${line}\n`),
    },
  )
  const commit = execFileSync('git', ['rev-parse', '--short', 'HEAD'], { cwd: root, encoding: 'utf8' }).trim()
  const { text, exitCode } = typeof report === 'string' ? { text: report, exitCode: 0 } : report
  process.stdout.write(`${reportHeading(bench.title, Date.now(), commit)}\n\n${text}\n`)
  return exitCode
}

process.exitCode = await main()
