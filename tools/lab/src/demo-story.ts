/**
 * The demonstration behind `npm start`: runs the units of examples/ on three machines, and prints the commands and
 * their output. All output is real: unit states, HTTP answers and keys from the store.
 */
import { createTerminalColors, type Io, type TerminalColors } from '@cluster/cli'
import type { CommandResult } from './command.ts'
import { LabError } from './errors.ts'
import { formatSeconds, indented } from './terminal-lines.ts'
import { until } from './until.ts'

/** The TTL that web-discovery@.service asks for. */
const announcementTtlSeconds = 6

/** The target times in milliseconds. The demonstration fails if `moveMs` is exceeded. */
const aims = { startMs: 500, moveMs: 12_000 } as const

export type DemoMachine = {
  /** The name shown in the demo's shell prompt. */
  readonly name: string
  readonly address: string
}

/** The cluster that the demo runs on: three machines and a store, either systemd containers or local processes. */
export type DemoCluster<Machine extends DemoMachine> = {
  readonly machines: readonly Machine[]
  /** Runs fleetctl with these arguments, the example units in the working directory. */
  readonly fleetctl: (args: readonly string[], on: Machine) => Promise<CommandResult>
  /** The error hint for a command that failed on this machine. */
  readonly hint: (on: Machine) => string
  /** The reachable machines on which the unit is active now. */
  readonly activeOn: (unit: string) => Promise<readonly Machine[]>
  /** The clock of `becameActiveMs` and of `lose`. */
  readonly nowMs: () => number
  readonly becameActiveMs: (unit: string, on: Machine) => Promise<number>
  /** The values below a directory of the store, by the last part of their keys; empty while it is not there. */
  readonly valuesBelow: (directory: string) => Promise<ReadonlyMap<string, string>>
  /** Fetches the URL from a running machine, and returns the response body. */
  readonly fetchText: (url: string) => Promise<string>
  /** Kills a machine without warning, and resolves with the time. */
  readonly lose: (machine: Machine) => Promise<number>
  /** Restarts a machine after `lose`; resolves when the other machines list it. */
  readonly bringBack: (machine: Machine) => Promise<void>
  readonly words: {
    /** The heading for the loss of a machine, such as `Power cut on node1`. */
    readonly lost: (name: string) => string
    /** The label of the loss in the table of timings, such as `power cut`. */
    readonly timingLabel: string
    /** The words that complete "4.8 s after …", such as `the power cut`. */
    readonly event: string
  }
}

export type DemoOptions = { readonly io: Io; readonly signal: AbortSignal }

type Telling<Machine extends DemoMachine> = {
  readonly stage: DemoCluster<Machine>
  readonly signal: AbortSignal
  readonly paint: TerminalColors
  readonly say: (text?: string) => void
  readonly heading: (text: string) => void
  /** Runs a command on a machine (default: the first) until its output passes `isReady`, and prints both. */
  readonly type: (command: string, on?: Machine, isReady?: (output: string) => boolean) => Promise<void>
}

/** Prints a section heading of the demo. */
export const printHeading = (io: Io, text: string): void => {
  io.stdout.write(`\n${createTerminalColors(io.stdout, io.env).bold(`== ${text}`)}\n`)
}

/**
 * Runs the demonstration on a running cluster. Ends with the loss of a machine, or leaves the cluster as it is.
 *
 * @throws LabError if a step fails or takes too long
 */
export async function runDemoSteps<Machine extends DemoMachine>(
  stage: DemoCluster<Machine>,
  { io, signal, losesMachine }: DemoOptions & { readonly losesMachine: boolean },
): Promise<void> {
  const paint = createTerminalColors(io.stdout, io.env)
  const say = (text = ''): void => io.stdout.write(`${text}\n`)
  const telling: Telling<Machine> = {
    stage,
    signal,
    paint,
    say,
    heading: (text) => printHeading(io, text),
    type: typist(stage, io, paint, signal),
  }
  const { heading, type } = telling
  await type('fleetctl list-machines')
  const startMs = await startOne(telling)

  heading('Web servers that never share a machine, each with a sidekick that announces it')
  await type('fleetctl submit web@.service web-discovery@.service')
  await type('fleetctl start web@1.service web@2.service')
  await type('fleetctl start web-discovery@1.service web-discovery@2.service')
  heading('One on every machine; a timer with its service; one that fits nowhere')
  await type('fleetctl start monitor.service')
  await type('fleetctl load backup.service')
  await type('fleetctl start backup.timer')
  await type('fleetctl start --no-block gpu.service')
  await everyMachineRuns(telling, 'monitor.service')
  await runningPlace(telling, 'backup.timer')
  await type('fleetctl list-units')
  await type('fleetctl why gpu.service')

  heading('The web servers answer, found through the store')
  say()
  for (const [instance, url] of await announced(telling, ['1', '2'])) await sayAnswer(telling, instance, url)
  await stopOne(telling)

  const moveMs = losesMachine ? await loseOne(telling) : undefined
  sayTimings(telling, startMs, moveMs)
  if (moveMs !== undefined && moveMs > aims.moveMs) {
    throw new LabError(
      'lab/timeout',
      `web@1 came back after ${formatSeconds(moveMs)} s; it must not take more than 12 s`,
    )
  }
}

/** Gives how long hello.service took from the command to its being active. */
async function startOne<M extends DemoMachine>(telling: Telling<M>): Promise<number> {
  const { stage, paint, say, heading, type } = telling
  heading('Start a unit: the cluster finds it a machine')
  const requestedMs = stage.nowMs()
  await type('fleetctl start hello.service')
  const place = await runningPlace(telling, 'hello.service')
  const startMs = (await stage.becameActiveMs('hello.service', place)) - requestedMs
  say(`\n  ${place.name} runs it ${paint.good(`${formatSeconds(startMs, 2)} s`)} after the command was typed.`)
  await type('fleetctl journal --output cat hello.service', place)
  return startMs
}

/** Stops web@2, and shows that its service discovery key disappears from the store. */
async function stopOne<M extends DemoMachine>(telling: Telling<M>): Promise<void> {
  const { stage, paint, say, heading, type, signal } = telling
  heading(`Stop a server: its announcement ends with it (TTL ${announcementTtlSeconds} s)`)
  const stoppedMs = stage.nowMs()
  await type('fleetctl stop web@2.service')
  await until(() => announcements(stage), {
    what: 'the announcement of web@2 gone from the store',
    is: (found) => !found.has('2'),
    signal,
  })
  say(
    `\n  /services/web/2 is gone from the store after ${paint.good(`${formatSeconds(stage.nowMs() - stoppedMs)} s`)}.`,
  )
  await type('fleetctl start web@2.service')
  await type('fleetctl restart web-discovery@2.service')
  await announced(telling, ['1', '2'])
}

/** Kills the machine that runs web@1, and restarts it later. Returns the downtime of web@1. */
async function loseOne<M extends DemoMachine>(telling: Telling<M>): Promise<number> {
  const { stage, paint, say, heading, type, signal } = telling
  const lost = await runningPlace(telling, 'web@1.service')
  const others = stage.machines.filter((machine) => machine !== lost)
  heading(`${stage.words.lost(lost.name)}; web@1 was there`)
  say()
  const lostMs = await stage.lose(lost)
  const place = await runningPlace(telling, 'web@1.service', { among: others })
  const moveMs = (await stage.becameActiveMs('web@1.service', place)) - lostMs
  say(`  ${place.name} runs web@1 now, ${paint.good(`${formatSeconds(moveMs)} s`)} after ${stage.words.event}.`)
  const found = await until(() => announcements(stage), {
    what: 'the announcement of web@1 at its new place',
    is: (all) => all.get('1')?.includes(`//${place.address}:`) === true,
    signal,
  })
  await sayAnswer(telling, '1', found.get('1') ?? '')
  await type('fleetctl list-machines', place)
  await type('fleetctl list-units', place)

  heading(`${lost.name} comes back, as after a boot`)
  say()
  const returnedMs = stage.nowMs()
  await stage.bringBack(lost)
  await everyMachineRuns(telling, 'monitor.service')
  const tookMs = stage.nowMs() - returnedMs
  say(`  ${lost.name} runs its global unit ${paint.good(`${formatSeconds(tookMs)} s`)} later; web@1 stays.`)
  // The agent publishes the state shortly after the unit becomes active, so wait until the list shows it.
  const hasAll = (list: string): boolean =>
    list.match(/^monitor\.service.*\sactive$/gm)?.length === stage.machines.length
  await type('fleetctl list-units --fields unit,machine,active', lost, hasAll)
  return moveMs
}

function sayTimings<M extends DemoMachine>(
  { stage, paint, say, heading }: Telling<M>,
  startMs: number,
  moveMs: number | undefined,
): void {
  const start = 'start requested → unit active'
  const move = `${stage.words.timingLabel} → active elsewhere`
  const width = Math.max(start.length, move.length) + 4
  heading('Figures')
  say()
  say(`  ${start.padEnd(width)}${paint.good(`${formatSeconds(startMs, 2)} s`)}   (aim: under ${aims.startMs / 1000} s)`)
  say(
    moveMs === undefined
      ? `  ${move.padEnd(width)}see it happen: npm start -- --exit`
      : `  ${move.padEnd(width)}${paint.good(`${formatSeconds(moveMs)} s`)}    (never more than ${aims.moveMs / 1000} s)`,
  )
}

function typist<M extends DemoMachine>(
  stage: DemoCluster<M>,
  io: Io,
  paint: TerminalColors,
  signal: AbortSignal,
): Telling<M>['type'] {
  const [first] = stage.machines
  return async (command, on = first, isReady = () => true) => {
    if (on === undefined) return
    signal.throwIfAborted()
    io.stdout.write(`\n  ${paint.dim(`${on.name} $`)} ${command}\n`)
    const [, ...args] = command.split(' ')
    const result = await until(() => stage.fleetctl(args, on), {
      what: `the answer to "${command}"`,
      is: ({ code, stdout }) => code !== 0 || isReady(stdout),
      signal,
    })
    signal.throwIfAborted()
    const output = `${result.stdout}${result.stderr}`.trimEnd()
    if (output !== '') io.stdout.write(output.split('\n').map(indented).join(''))
    if (result.code === 0) return
    throw new LabError('lab/command-failed', `"${command}" ended with code ${result.code}`, { hint: stage.hint(on) })
  }
}

/** Waits until exactly one machine of `among` runs the unit, and returns that machine. */
async function runningPlace<M extends DemoMachine>(
  { stage, signal }: Telling<M>,
  unit: string,
  { among = stage.machines }: { readonly among?: readonly M[] } = {},
): Promise<M> {
  const look = async (): Promise<readonly M[]> => (await stage.activeOn(unit)).filter((one) => among.includes(one))
  const [place] = await until(look, {
    what: `${unit} active on one machine`,
    // Poll often, because the demo prints how long this took.
    everyMs: 50,
    is: ({ length }) => length === 1,
    signal,
  })
  if (place === undefined) throw new LabError('lab/unknown-machine', `${unit} is active nowhere`)
  return place
}

async function everyMachineRuns<M extends DemoMachine>({ stage, signal }: Telling<M>, unit: string): Promise<void> {
  await until(() => stage.activeOn(unit), {
    what: `${unit} active on every machine`,
    is: ({ length }) => length === stage.machines.length,
    signal,
  })
}

const announcements = <M extends DemoMachine>(stage: DemoCluster<M>): Promise<ReadonlyMap<string, string>> =>
  stage.valuesBelow('/services/web')

/** Waits until all instances have registered their URLs in the store, and returns the URLs by instance. */
const announced = <M extends DemoMachine>(
  { stage, signal }: Telling<M>,
  instances: readonly string[],
): Promise<ReadonlyMap<string, string>> =>
  until(() => announcements(stage), {
    what: `announcements of web ${instances.join(', ')}`,
    is: (found) => instances.every((instance) => found.has(instance)),
    signal,
  })

async function sayAnswer<M extends DemoMachine>(
  { stage, say, signal }: Telling<M>,
  instance: string,
  url: string,
): Promise<void> {
  const text = await until(() => stage.fetchText(url), {
    what: `${url} answering for web ${instance}`,
    is: (said) => said.startsWith(`web ${instance} `),
    signal,
  })
  say(`  web@${instance}  GET ${url}  "${text.trim()}"`)
}
