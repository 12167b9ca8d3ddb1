/** Plays one recorded file of command lines against a fresh server. Form: tools/vectors/README.md. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { assert } from '@cluster/prelude'
import { requireBuilt } from '../programs.ts'
import { isJsonObject, objectIn, objectsIn, type RecordedCase } from '../recorded-cases.ts'
import type { Difference } from '../vector-set.ts'
import { httpGet, type Member, waitUntilCaughtUp } from './member.ts'
import { expand, type Variables } from './template.ts'
import { pause } from './waiting.ts'

/** Replays a script of commands, and returns the differences. Each `at` begins with the step number. */
export async function playCommandScript(
  script: RecordedCase,
  command: readonly string[],
  members: readonly Member[],
): Promise<readonly Difference[]> {
  requireBuilt(command)
  const [member] = members
  assert(member !== undefined, 'a script has a member to talk to')
  const variables = new Map<string, string | number>([
    ['index', (await httpGet(member.clientUrl, '/v2/keys')).index],
    ['endpoint', member.clientUrl],
    ['endpoints', members.map(({ clientUrl }) => clientUrl).join()],
    ['peer', member.peerUrl],
    ['member', member.id],
    ...members.flatMap(({ clientUrl, peerUrl, id }, at) => [
      [`endpoint${at}`, clientUrl] as const,
      [`peer${at}`, peerUrl] as const,
      [`member${at}`, id] as const,
    ]),
    ['data', member.dataDirectory],
    ['tmp', member.folder],
    ['ctl', command.join(' ')],
  ])
  const running = new Map<string, Running>()
  const beganMs = performance.now()
  const found: Difference[] = []
  const checkStep = (step: RecordedCase, index: number, seen: Seen): void => {
    for (const [name, pattern] of Object.entries(objectIn(step, 'capture'))) {
      const [, group] = new RegExp(String(pattern)).exec(seen.stdout) ?? []
      if (group !== undefined) variables.set(name, group)
    }
    const words = Array.isArray(step['argv']) ? step['argv'].join(' ') : `await ${step['await']}`
    found.push(
      ...compare(step, withTtlsOf(step, seen, performance.now() - beganMs), variables).map(({ at, ...rest }) => ({
        ...rest,
        at: `step ${index + 1} ${words}: ${at}`,
      })),
    )
  }
  try {
    const steps = objectsIn(script, 'steps')
    /** The command in the background, and what it had printed when the last other command began. */
    let beside: { readonly one: Running; readonly printed: string } | undefined
    for (const [index, step] of steps.entries()) {
      await waitUntilCaughtUp(members)
      if (step['sleepMs'] !== undefined) {
        // The pause exists so that the background command can print its reaction to the previous command.
        if (beside !== undefined) await giveTime(beside.one, () => beside?.one.stdout() !== beside?.printed)
        await pause(Number(step['sleepMs']))
      } else if (step['stopMember'] !== undefined) await members[Number(step['stopMember'])]?.stop()
      else if (typeof step['background'] === 'string') {
        const before = await watchersOf(members)
        const one = launch(command, step, variables, member)
        running.set(step['background'], one)
        await giveTime(one, async () => one.stdout() !== '' || (await watchersOf(members)) > before)
        await pause(Number(step['settleMs'] ?? 700))
      } else if (step['await'] !== undefined) {
        const one = running.get(String(step['await']))
        if (one === undefined) throw new Error(`step ${index + 1}: no such command was begun`)
        if (typeof step['signal'] === 'string') {
          await giveTime(one, () => compareText('stdout', step['stdout'], one.stdout(), variables).length === 0)
          await pause(Number(step['settleMs'] ?? 700))
          process.kill(one.child.pid ?? 0, step['signal'])
        }
        checkStep(step, index, await one.ended)
      } else {
        const one = [...running.values()].find(({ child }) => child.exitCode === null)
        beside = one && { one, printed: one.stdout() }
        const run = (): Promise<Seen> => launch(command, step, variables, member).ended
        // A read after a pause expects a delayed effect. It is retried, because the effect comes later on a busy
        // machine.
        const isAwaited = String(step['argv']).startsWith('get,') && steps[index - 1]?.['sleepMs'] !== undefined
        let seen = await run()
        for (let left = isAwaited ? 50 : 0; left > 0 && seen.exit !== step['exit']; left -= 1) seen = await run()
        checkStep(step, index, seen)
      }
    }
    return found
  } finally {
    for (const { child } of running.values()) if (child.exitCode === null) child.kill('SIGKILL')
  }
}

export type Seen = { readonly stdout: string; readonly stderr: string; readonly exit: number | string }
export type Running = {
  readonly child: ChildProcessWithoutNullStreams
  readonly ended: Promise<Seen>
  readonly stdout: () => string
}

const stepLimitMs = 200_000

/** Waits up to 40 s for `isReady`, because on a busy host a command needs longer than the recorded pause. */
export async function giveTime({ child }: Running, isReady: () => boolean | Promise<boolean>): Promise<void> {
  for (let looks = 0; looks < 400 && child.exitCode === null && !(await isReady()); looks += 1) await pause(100)
}

/** The total number of watchers. A stopped member counts as 0. */
async function watchersOf(members: readonly Member[]): Promise<number> {
  const counts = members.map(({ clientUrl }) =>
    httpGet(clientUrl, '/v2/stats/store').then(
      ({ text }) => Number(JSON.parse(text).watchers),
      () => 0,
    ),
  )
  return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0)
}

/**
 * On a busy machine, an answer can take longer than the client's default of one second. A step's own flags override
 * these.
 */
const timeoutFlags = ['--timeout', '60s', '--total-timeout', '60s']

const launch = (command: readonly string[], step: RecordedCase, variables: Variables, { folder }: Member): Running =>
  startCommand([...command, ...timeoutFlags], step, {
    variables,
    folder,
    defaults: { ETCDCTL_ENDPOINTS: String(variables.get('endpoints')) },
  })

/** Starts the command of a step in `folder`. The step's `env` overrides `defaults`. */
export function startCommand(
  command: readonly string[],
  step: RecordedCase,
  { variables, folder, defaults }: { variables: Variables; folder: string; defaults: Record<string, string> },
): Running {
  const environment = { ...defaults }
  for (const name of ['PATH', 'HOME', 'TERM']) {
    const value = process.env[name]
    if (value !== undefined) environment[name] = value
  }
  for (const [name, value] of Object.entries(objectIn(step, 'env'))) {
    if (value === null) delete environment[name]
    else environment[name] = expand(String(value), variables)
  }
  const words: readonly unknown[] = Array.isArray(step['argv']) ? step['argv'] : []
  const [program = '', ...first] = command
  const child = spawn(program, [...first, ...words.map((word) => expand(String(word), variables))], {
    env: environment,
    cwd: folder,
  })
  let stdout = ''
  let stderr = ''
  child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
    stdout += chunk
  })
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    stderr += chunk
  })
  // A command that ends before it has read everything is checked by what it printed.
  child.stdin.on('error', () => undefined)
  child.stdin.write(expand(String(step['stdin'] ?? ''), variables))
  if (step['keepStdin'] !== true) child.stdin.end()
  const ended = new Promise<Seen>((resolve) => {
    const timer = setTimeout(() => child.kill('SIGKILL'), stepLimitMs)
    child.on('error', (error) => resolve({ stdout, stderr: `${stderr}${error.message}`, exit: 'not started' }))
    child.on('close', (code, signal) => {
      clearTimeout(timer)
      resolve({ stdout, stderr, exit: code ?? signal ?? 'unknown' })
    })
  })
  return { child, ended, stdout: () => stdout }
}

/**
 * Replaces each observed TTL with the recorded one if the elapsed time explains the difference. On a busy machine, a
 * second can pass between two commands.
 */
function withTtlsOf(step: RecordedCase, seen: Seen, elapsedMs: number): Seen {
  const { stdout } = step
  if (typeof stdout !== 'string') return seen
  const ttl = /(TTL: |"ttl":)(\d+)/g
  const recorded = [...stdout.matchAll(ttl)].map(([, , seconds]) => Number(seconds))
  const text = seen.stdout.replace(ttl, (whole, name: string, seconds: string) => {
    const wanted = recorded.shift()
    if (wanted === undefined) return whole
    const passed = wanted - Number(seconds)
    return passed > 0 && passed <= Math.floor(elapsedMs / 1000) ? `${name}${wanted}` : whole
  })
  return { ...seen, stdout: text }
}

export function compare(step: RecordedCase, seen: Seen, variables: Variables): readonly Difference[] {
  const { exit } = step
  return [
    ...compareText('stdout', step['stdout'], seen.stdout, variables),
    ...compareText('stderr', step['stderr'], seen.stderr, variables),
    ...(exit === undefined || exit === '<any>' || exit === seen.exit
      ? []
      : [{ at: 'exit', expected: exit, actual: seen.exit }]),
  ]
}

function compareText(at: string, expected: unknown, actual: string, variables: Variables): readonly Difference[] {
  if (expected === undefined || expected === '<any>') return []
  if (typeof expected === 'string') {
    return isText(expected, actual, variables) ? [] : [{ at, expected: expand(expected, variables), actual }]
  }
  if (!isJsonObject(expected)) throw new Error(`the script has a ${at} of a form that nobody knows`)
  if (expected['$re'] !== undefined) {
    const isMatch = new RegExp(expand(String(expected['$re']), variables)).test(actual)
    return isMatch ? [] : [{ at, expected, actual }]
  }
  const { $oneOf: oneOf, $lines: lines } = expected
  if (Array.isArray(oneOf)) {
    const isOne = oneOf.some((one) => compareText(at, one, actual, variables).length === 0)
    return isOne ? [] : [{ at, expected, actual }]
  }
  if (!Array.isArray(lines)) throw new Error(`the script has a ${at} of a form that nobody knows`)
  const left = actual === '' ? [] : actual.replace(/\n$/, '').split('\n')
  for (const line of lines) {
    const index = left.findIndex((one) => isText(String(line), one, variables))
    if (index === -1) return [{ at, expected: line, actual }]
    left.splice(index, 1)
  }
  return left.length === 0 ? [] : [{ at, expected: 'no further line', actual: left }]
}

const places: Readonly<Record<string, string>> = {
  '{{timestamp}}': '\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\d(?:\\.\\d+)?Z',
  '{{hex}}': '[0-9a-f]{1,16}',
  '{{int}}': '-?\\d+',
  '{{any}}': '[^\\n]*',
}

function isText(expected: string, actual: string, variables: Variables): boolean {
  const text = expand(expected, variables)
  if (!text.includes('{{')) return text === actual
  const parts = text.split(/(\{\{(?:timestamp|any|hex|int)\}\})/)
  const pattern = parts.map((part) => places[part] ?? part.replace(/[\\^$.*+?()[\]{}|/-]/g, '\\$&')).join('')
  return new RegExp(`^${pattern}$`).test(actual)
}
