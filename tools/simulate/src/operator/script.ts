/**
 * A run of the simulated operator is a script with one step on each line. A seed only writes the script, so a script
 * can be shrunk, read and pasted into a test. The README has the language.
 */
import { err, ok, type Result } from '@cluster/prelude'
import { match, P } from 'ts-pattern'

/** `KEY=VALUE` words. An empty value removes the key in `edit`. */
export type Settings = Readonly<Record<string, string>>

const outages = ['power-off', 'lose-disk', 'shut-down', 'stop-fleetd', 'kill-fleetd'] as const
/** A fault that ends fleetd. */
export type Outage = (typeof outages)[number]
const machineFaults = [...outages, 'cut', 'hang-systemd', 'repair'] as const
export type MachineFault = (typeof machineFaults)[number]

/** What becomes of the write at which a leader crashes. */
export const writeFates = ['lost', 'kept', 'late'] as const
export type WriteFate = (typeof writeFates)[number]

/** Why a machine cannot run a database: it lacks the program, or the program exits there, before or after a write. */
export const defects = ['lacks', 'exits', 'writes'] as const

/** What restic does: a scheduled backup, or a task of a move or a restore. */
export const resticActions = ['backup', 'live', 'check', 'stage', 'final', 'install', 'verify'] as const
export type ResticAction = (typeof resticActions)[number]

/** The password of the repository. A broken restic has it in its message. */
export const backupPassword = 'sesame-sesame'

export type Step =
  | { readonly kind: 'cluster'; readonly settings: Settings }
  | { readonly kind: 'write' | 'edit'; readonly path: string; readonly settings: Settings }
  | { readonly kind: 'mv'; readonly path: string; readonly to: string }
  | { readonly kind: 'rm'; readonly path: string }
  | CommandStep
  | { readonly kind: 'verify'; readonly argv: readonly string[] }
  | { readonly kind: 'sleep'; readonly seconds: number }
  | { readonly kind: 'fault'; readonly fault: MachineFault; readonly machines: readonly string[] }
  | { readonly kind: 'kill'; readonly unit: string }
  | { readonly kind: 'empty-disk'; readonly machine: string }
  | { readonly kind: 'crash-leader'; readonly write: number; readonly fate: WriteFate; readonly downSeconds: number }
  | { readonly kind: 'slow-leader'; readonly pauseSeconds: number; readonly seconds: number }
  | { readonly kind: 'break-restic'; readonly action: ResticAction; readonly fault: 'fail' | 'hang' }
  | { readonly kind: 'spoil'; readonly machine: string; readonly defect: (typeof defects)[number] | 'none' }
  | { readonly kind: 'await'; readonly action: ResticAction }
  | { readonly kind: 'stop-store' | 'start-store' | 'repair-restic' | 'check' | 'remedy' | 'settle' }

export type CommandStep = {
  readonly kind: 'fleetctl'
  readonly argv: readonly string[]
  readonly stdin?: string
  /** The operator presses Ctrl-C after this time. */
  readonly timeoutSeconds?: number
  readonly isBackground?: boolean
}

/** The lines of a script, without indentation, comments and empty lines. */
export const scriptLines = (text: string): readonly string[] =>
  text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'))

/** Splits a line at spaces. Single quotes keep a word together. */
export const splitWords = (line: string): readonly string[] =>
  Array.from(line.matchAll(/'([^']*)'|\S+/g), ([word, quoted]) => quoted ?? word)

/** The steps of these lines, or the first line that is not a step. */
export function parseScript(lines: readonly string[]): Result<readonly Step[], string> {
  const steps: Step[] = []
  for (const line of lines) {
    const step = parseStep(splitWords(line))
    if (step === undefined) return err(line)
    steps.push(step)
  }
  return ok(steps)
}

const number = P.string.regex(/^\d+(\.\d+)?$/)
const setting = P.string.includes('=')
const machine = P.string.regex(/^(m\d|@.+)$/)

const parseStep = (words: readonly string[]): Step | undefined =>
  match(words)
    .returnType<Step | undefined>()
    .with(['cluster', ...P.array(setting)], ([kind, ...rest]) => ({ kind, settings: parseSettings(rest) }))
    .with([P.union('write', 'edit'), P.string, ...P.array(setting)], ([kind, path, ...rest]) => ({
      kind,
      path,
      settings: parseSettings(rest),
    }))
    .with(['mv', P.string, P.string], ([kind, path, to]) => ({ kind, path, to }))
    .with(['rm', P.string], ([kind, path]) => ({ kind, path }))
    .with(['verify', 'fleetctl', ...P.array(P.string)], ([kind, , ...argv]) => ({ kind, argv }))
    .with(['sleep', number], ([kind, seconds]) => ({ kind, seconds: Number(seconds) }))
    .with([P.union(...machineFaults), machine, ...P.array(machine)], ([fault, ...machines]) => ({
      kind: 'fault',
      fault,
      machines,
    }))
    .with(['empty-disk', machine], ([kind, machine]) => ({ kind, machine }))
    .with(['kill', P.string], ([kind, unit]) => ({ kind, unit }))
    .with(['crash-leader', number, P.union(...writeFates), number], ([kind, write, fate, down]) => ({
      kind,
      write: Number(write),
      fate,
      downSeconds: Number(down),
    }))
    .with(['slow-leader', number, number], ([kind, pause, seconds]) => ({
      kind,
      pauseSeconds: Number(pause),
      seconds: Number(seconds),
    }))
    .with(['break-restic', P.union(...resticActions), P.union('fail', 'hang')], ([kind, action, fault]) => ({
      kind,
      action,
      fault,
    }))
    .with(['spoil', P.string, P.union(...defects, 'none')], ([kind, machine, defect]) => ({ kind, machine, defect }))
    .with(['await', P.union(...resticActions)], ([kind, action]) => ({ kind, action }))
    .with([P.union('stop-store', 'start-store', 'repair-restic', 'check', 'remedy', 'settle')], ([kind]) => ({ kind }))
    .otherwise(() => parseCommand(words, {}))

const parseCommand = (words: readonly string[], found: Partial<CommandStep>): CommandStep | undefined =>
  match(words)
    .returnType<CommandStep | undefined>()
    .with([...P.array(), '&'], () => parseCommand(words.slice(0, -1), { ...found, isBackground: true }))
    .with(['echo', P.string, '|', ...P.array()], ([, stdin]) => parseCommand(words.slice(3), { ...found, stdin }))
    .with(['timeout', number, ...P.array()], ([, seconds]) =>
      parseCommand(words.slice(2), { ...found, timeoutSeconds: Number(seconds) }),
    )
    .with(['fleetctl', P.string, ...P.array()], ([kind]) => ({ ...found, kind, argv: words.slice(1) }))
    .otherwise(() => undefined)

export const parseSettings = (words: readonly string[]): Settings =>
  Object.fromEntries(words.map((word) => word.split(/=(.*)/)))
