/** Replays a recorded fleetctl script on lab machines: the built program, with ssh, systemctl and journalctl. */
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { fleetSocket, type Lab, unixRequest, until } from '@cluster/lab/machines'
import { differences } from '../differences.ts'
import { objectIn, objectsIn, type RecordedCase, textIn } from '../recorded-cases.ts'
import type { Difference } from '../vector-set.ts'
import { parseAwaitCondition, type StepDeviations, unlistedDifferences } from './fleet-script.ts'
import { type SshMachines, userEnvironment } from './ssh-machines.ts'
import { pause } from './waiting.ts'

/** Where the commands run. */
const folder = '/tmp/script'

/** Replays a script, and returns the differences not listed in `deviations`. Each `at` begins with the step number. */
export async function playOnMachines(
  { lab, templates }: SshMachines,
  script: RecordedCase,
  deviations: StepDeviations,
): Promise<readonly Difference[]> {
  await clear(lab)
  // Without a terminal, `status` asks no question about a host key. The script `ssh-known-hosts` has those questions.
  if (script['name'] === 'status-journal') {
    const scan = `ssh-keyscan -t ecdsa ${lab.machines.map(({ address }) => address).join(' ')}`
    await lab.run('m1', ['sh', '-ec', `cd ${userEnvironment.HOME}; mkdir .fleetctl; ${scan} > .fleetctl/known_hosts`])
  }
  const inTemplates = (text: string): string =>
    templates.reduce((done, [template, value]) => done.replaceAll(value, template), text)
  const found: Difference[] = []
  for (const [index, recorded] of objectsIn(script, 'steps').entries()) {
    const step = filledIn(recorded, templates)
    for (const condition of objectsIn(step, 'await')) await awaitCondition(lab, condition)
    const play = async (): Promise<readonly Difference[]> => {
      const outcome = step['file'] === undefined ? await runCommand(lab, step) : lookAtFile(lab, textIn(step, 'file'))
      const seen = Object.entries(outcome).flatMap(([field, value]) =>
        typeof value === 'string'
          ? differences(
              comparable(textIn(recorded, field), step),
              groupByMachine(comparable(inTemplates(value), step)),
              field,
            )
          : differences(recorded[field], value, field),
      )
      return unlistedDifferences(seen, deviations[`${script['name']} ${index + 1}`])
    }
    let other = await play()
    // Retry `status` and `journal`, which are read-only: the script does not wait for global units or journal lines.
    const onlyLooks = wordsOf(step).some((word) => word === 'status' || word === 'journal')
    for (let tries = 0; other.length > 0 && onlyLooks && tries < 10; tries++) {
      await pause(1000)
      other = await play()
    }
    const title = `step ${index + 1} ${wordsOf(recorded).join(' ')}`
    found.push(...other.map(({ at, ...rest }) => ({ ...rest, at: `${title}: ${at}` })))
  }
  return found
}

/** The logs of several machines are merged by time, which differs from run to run. Each machine's lines keep their order. */
const groupByMachine = (text: string): string =>
  text.replace(/(?:^\{\{ts\}\} node\d .*\n)+/gm, (run) => {
    const machineOf = (line: string): number => Number(/ node(\d) /.exec(line)?.[1])
    return run
      .split(/(?<=\n)/)
      .sort((one, other) => machineOf(one) - machineOf(other))
      .join('')
  })

const wordsOf = ({ argv }: RecordedCase): readonly string[] => (Array.isArray(argv) ? argv.map(String) : [])
const follows = (step: RecordedCase): boolean => wordsOf(step).some((word) => /^--?f(ollow)?$/.test(word))

function filledIn(step: RecordedCase, templates: SshMachines['templates']): RecordedCase {
  const values = new Map(templates)
  const text = JSON.stringify(step)
    // Some steps contain part of the recorded machine ID literally, instead of as a placeholder.
    .replaceAll('"2b"', `"${values.get('{{m2}}')?.slice(0, 3)}"`)
    .replaceAll(/\.short\}\}[0-9a-f]{24}/g, '}}')
  return JSON.parse(text.replaceAll(/\{\{[\w.]+\}\}/g, (template) => values.get(template) ?? template))
}

const ask = async (lab: Lab, method: string, path: string): Promise<string> =>
  (await unixRequest(lab.pathInto('m1', fleetSocket), { method, path: `/fleet/v1/${path}` })).text

/** Removes all units, script files and known hosts. */
async function clear(lab: Lab): Promise<void> {
  for (const { name } of objectsIn(JSON.parse(await ask(lab, 'GET', 'units')), 'units')) {
    await ask(lab, 'DELETE', `units/${name}`)
    await awaitCondition(lab, { state: name, absent: true })
  }
  await lab.run('m1', ['sh', '-ec', `rm -rf ${folder} ${userEnvironment.HOME}/.fleetctl; mkdir ${folder}`])
}

async function awaitCondition(lab: Lab, condition: RecordedCase): Promise<void> {
  if (condition['sleep'] !== undefined) return pause(Number(condition['sleep']) * 1000)
  const { path, holds } = parseAwaitCondition(condition)
  await until(() => ask(lab, 'GET', path), { what: JSON.stringify(condition), is: holds })
}

async function runCommand(lab: Lab, step: RecordedCase): Promise<RecordedCase> {
  for (const [path, text] of Object.entries({ ...objectIn(step, 'files'), ...objectIn(step, 'homeFiles') })) {
    writeFileSync(lab.pathInto('m1', resolve(folder, path)), String(text))
  }
  const input = String(step['stdin'] ?? '')
  const variables = { ...userEnvironment, ANSWER: /^y(es)?\n/i.test(input) ? 'yes' : 'no', ...objectIn(step, 'env') }
  const environment = Object.fromEntries(Object.entries(variables).filter(([, value]) => value !== null))
  const words = wordsOf(step)
  // A log that is followed is read up to its first new line.
  const [, oldLines = 10] = /--lines[= ](\d+)/.exec(words.join(' ')) ?? []
  const line = follows(step) ? `"$@" | sed -n '${Number(oldLines) + 1}{p;q}'` : 'exec "$@"'
  const { code, ...said } = await lab.exec('m1', ['sh', '-c', `cd ${folder}; ${line}`, 'sh', ...words], {
    input,
    environment,
  })
  return follows(step) ? said : { ...said, exit: code }
}

function lookAtFile(lab: Lab, file: string): RecordedCase {
  const path = lab.pathInto('m1', file.replace('~', userEnvironment.HOME))
  const modeOf = (of: string): string => `0o${(statSync(of).mode & 0o777).toString(8)}`
  return { content: readFileSync(path, 'utf8'), mode: modeOf(path), dirMode: modeOf(dirname(path)) }
}

/** Patterns for systemd and ssh output that varies between runs or hosts, with their placeholders. */
const variations: readonly (readonly [RegExp, string])[] = [
  [/\r$/gm, ''],
  [/^\w{3} \d\d [\d:]{8} (\S+ \S+)\[\d+\]/gm, '{{ts}} $1[{{pid}}]'],
  [/ since .*; .*/g, ' since {{ts}}; {{ago}}'],
  [/Main PID: \d+/g, 'Main PID: {{pid}}'],
  [/^ +(Tasks:|Memory:|CPU:|[├└]─).*\n/gm, ''],
  // systemd shows the last run of a stopped unit only while it keeps the unit in memory.
  [/(inactive \(dead\)) since .*\n(?: +(?:Duration|Process|Main PID): .*\n)*/g, '$1\n'],
  // Mask the log lines that `status` prints, because they include lines from earlier scripts.
  [/\n\n(?:\{\{ts\}\} (\S+) .*\n)+/g, '\n\n{{log of $1}}\n'],
  [/The authenticity of host '([^ ']+).*?fingerprint is (\S+)\.\n.*?\)\? /gs, '{{asks about $1 $2}}\n'],
  [/@+\n@ +WARNING: ([A-Z ]+)!.*?(?=Host key verification failed)/gs, '{{$1}}\n'],
  [/^.*\/tmp\/fleetctl-\w+\/fleet.sock.*/gm, '{{the tunnel hung up}}'],
]

function comparable(text: string, step: RecordedCase): string {
  const steady = variations.reduce((done, [pattern, standIn]) => done.replace(pattern, standIn), text)
  return follows(step) ? steady.split('\n').slice(-2).join('\n') : steady
}
