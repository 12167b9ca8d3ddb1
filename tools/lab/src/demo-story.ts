/**
 * The demonstration behind `npm start`: deploys examples/shop on three machines, and prints the commands and their
 * output. All output is real: unit states and HTTP answers.
 */
import { createTerminalColors, type Io, type TerminalColors } from '@cluster/cli'
import type { CommandResult } from './command.ts'
import { LabError } from './errors.ts'
import { formatSeconds, indented } from './terminal-lines.ts'
import { until } from './until.ts'

export type DemoMachine = {
  /** The name shown in the demo's shell prompt. */
  readonly name: string
}

/** The cluster that the demo runs on: three machines and a store, either systemd containers or local processes. */
export type DemoCluster<Machine extends DemoMachine> = {
  readonly machines: readonly Machine[]
  /** Runs a shell command that can use `fleetctl` and `node`, in a writable copy of examples/. stderr goes to stdout. */
  readonly shell: (command: string, on: Machine) => Promise<CommandResult>
  /** The error hint for a command that failed on this machine. */
  readonly hint: (on: Machine) => string
  /** The reachable machines on which the unit is active now. */
  readonly activeOn: (unit: string) => Promise<readonly Machine[]>
  /** The clock of `becameActiveMs` and of `lose`. */
  readonly nowMs: () => number
  readonly becameActiveMs: (unit: string, on: Machine) => Promise<number>
  /** Kills a machine without warning, and resolves with the time. */
  readonly lose: (machine: Machine) => Promise<number>
  /** Restarts a machine after `lose`; resolves when the other machines list it. */
  readonly bringBack: (machine: Machine) => Promise<void>
  readonly words: {
    /** The heading for the loss of a machine, such as `Power cut on node1`. */
    readonly lost: (name: string) => string
    /** The words that complete "4.8 s after …", such as `the power cut`. */
    readonly event: string
  }
}

export type DemoOptions = { readonly io: Io; readonly signal: AbortSignal }

type TypeOptions<Machine> = {
  /** Default: the first machine. */
  readonly on?: Machine
  /** The exit code that the command must have. Default 0. */
  readonly exitCode?: number
  /** The command is repeated until its result passes. */
  readonly isReady?: (result: CommandResult) => boolean
}

type Telling<Machine extends DemoMachine> = {
  readonly stage: DemoCluster<Machine>
  readonly signal: AbortSignal
  readonly paint: TerminalColors
  readonly say: (text?: string) => void
  readonly heading: (text: string) => void
  /** Runs a command on a machine, and prints it and its output. */
  readonly type: (command: string, options?: TypeOptions<Machine>) => Promise<void>
}

/** Prints a section heading of the demo. */
export const printHeading = (io: Io, text: string): void => {
  io.stdout.write(`\n${createTerminalColors(io.stdout, io.env).bold(`== ${text}`)}\n`)
}

/**
 * Runs the demonstration on a running cluster. Ends with the loss of a machine, or leaves the cluster as it is.
 *
 * @throws LabError if a step fails or hangs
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

  heading('Deploy a folder: two web servers, a unit on every machine, and a timer')
  await type('fleetctl apply --yes shop/')

  heading('Update it under load')
  await type("echo 'Shop 2' > shop/page.txt")
  await type('node under-load.mjs www@ fleetctl apply --yes shop/')

  heading('A bad version fails on the spare, and is rolled back')
  await type('sed -i s/page.txt/paeg.txt/ shop/server.mjs')
  await type('node under-load.mjs www@ fleetctl apply --yes shop/', { exitCode: 1 })
  await type('sed -i s/paeg.txt/page.txt/ shop/server.mjs && fleetctl apply --yes shop/')

  await startSingleUnits(telling)
  if (losesMachine) await loseOne(telling)

  heading('The cluster is healthy')
  await type('fleetctl status', { isReady: ({ code }) => code === 0 })
}

async function startSingleUnits<M extends DemoMachine>(telling: Telling<M>): Promise<void> {
  const { stage, paint, say, heading, type } = telling
  heading('Single units: one that runs, and one that fits nowhere')
  const requestedMs = stage.nowMs()
  await type('fleetctl start hello.service')
  const place = await runningPlace(telling, 'hello.service')
  const startMs = (await stage.becameActiveMs('hello.service', place)) - requestedMs
  say(`\n  ${place.name} runs it ${paint.good(`${formatSeconds(startMs, 2)} s`)} after the command was typed.`)
  await type('fleetctl journal --output cat hello.service', { on: place })
  await type('fleetctl start --no-block gpu.service')
  await type('fleetctl why gpu.service')
  await type('fleetctl destroy --yes gpu.service')
}

/** Kills the machine that runs www@1, and restarts it later. */
async function loseOne<M extends DemoMachine>(telling: Telling<M>): Promise<void> {
  const { stage, paint, say, heading, type } = telling
  const lost = await runningPlace(telling, 'www@1.service')
  const others = stage.machines.filter((machine) => machine !== lost)
  heading(`${stage.words.lost(lost.name)}; www@1 was there`)
  say()
  const lostMs = await stage.lose(lost)
  const place = await runningPlace(telling, 'www@1.service', { among: others })
  const moveMs = (await stage.becameActiveMs('www@1.service', place)) - lostMs
  say(`  ${place.name} runs www@1 now, ${paint.good(`${formatSeconds(moveMs)} s`)} after ${stage.words.event}.`)
  await type('fleetctl list-machines', { on: place })

  heading(`${lost.name} comes back, as after a boot`)
  say()
  const returnedMs = stage.nowMs()
  await stage.bringBack(lost)
  await everyMachineRuns(telling, 'monitor.service')
  const tookMs = stage.nowMs() - returnedMs
  say(`  ${lost.name} runs its global unit ${paint.good(`${formatSeconds(tookMs)} s`)} later; www@1 stays.`)
  // The machine's states from before its loss are listed until its agent has replaced them.
  const isCurrent = ({ stdout: list }: CommandResult): boolean =>
    list.match(/^monitor\.service.*\sactive\s/gm)?.length === stage.machines.length &&
    list.match(/^www@/gm)?.length === 2
  await type('fleetctl list-units', { on: lost, isReady: isCurrent })
}

function typist<M extends DemoMachine>(
  stage: DemoCluster<M>,
  io: Io,
  paint: TerminalColors,
  signal: AbortSignal,
): Telling<M>['type'] {
  const [first] = stage.machines
  return async (command, { on = first, exitCode = 0, isReady = () => true } = {}) => {
    if (on === undefined) return
    signal.throwIfAborted()
    io.stdout.write(`\n  ${paint.dim(`${on.name} $`)} ${command}\n`)
    const result = await until(() => stage.shell(command, on), {
      what: `the answer to "${command}"`,
      is: isReady,
      signal,
    })
    signal.throwIfAborted()
    const output = result.stdout.trimEnd()
    if (output !== '') io.stdout.write(output.split('\n').map(indented).join(''))
    if (result.code === exitCode) return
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
