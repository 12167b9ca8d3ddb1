/**
 * The recorded dialogues of the original with a three-machine cluster, against a test cluster that answers as original daemons do. Traps:
 * docs/rules/fleet.md §12.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { afterAll, describe, expect, it } from 'vitest'
import { version } from '../src/version.ts'
import { isObject, type Step, stepsOf } from './dialogue.ts'
import { advance, createWorld, fleetctlIn, machines, type World } from './world.ts'

type Deviation = Partial<Step> & { readonly because: string }

const oneDash = 'flags with one dash work, as in every fleet up to 0.11'
const noWordIsDropped = 'no word is dropped in silence: lists take them for units'
const emptyList = 'UNIT\tMACHINE\tACTIVE\tSUB\n'

/** Where we do otherwise on purpose, by case and number of the step from 0; our outcome is asserted in its place. */
const deviations: Readonly<Record<string, Deviation>> = {
  ...notFound('stop 0', 'nosuch.service'),
  ...notFound('stop 9', 'nosuch.service', 'Successfully stopped units [a.service].\n'),
  ...notFound('stop 11', 'slow.service'),
  ...notFound('unload 0', 'nosuch.service'),
  ...notFound('unload 9', 'nosuch.service', 'Successfully unloaded units [a.service b.service].\n'),
  ...notFound('destroy 0', 'nosuch.service'),
  ...notFound('destroy 5', 'a.service'),
  ...notFound('destroy 7', 'nosuch.service'),
  ...notFound('destroy 12', '*.service'),
  ...notFound('restart 0', 'nosuch.service'),
  'restart 12': { ...notFound('', 'fresh.service')[''], because: 'names mean units of the cluster', stdout: '' },
  ...saidOnce('start-basic 8', 'Unit d.service inactive\nTriggered unit d.service start\n'),
  ...saidOnce('start-unschedulable 3', 'Unit nowhere2.service inactive\nTriggered unit nowhere2.service start\n'),
  ...saidOnce('start-replace 5', 'Unit r.service inactive\nTriggered unit r.service start\n'),
  ...saidOnce('unload 10', 'Unit p.service inactive\nTriggered unit p.service start\n'),
  ...saidOnce('restart 6', 'Unit a.service launched on {{m2.short}}.../{{m2.ip}}\n'),
  ...saidOnce('restart 8', 'Unit a.service launched on {{m2.short}}.../{{m2.ip}}\n'),
  ...noSuccess('start-global 4', 'nobody has looked whether it stopped'),
  'start-global 6': {
    because: 'no machine has the units any more at the first poll, and the units that were unloaded are named',
    stderr: 'Successfully unloaded units [g.service g2.service].\n',
  },
  ...noSuccess('stop 3', 'nothing was stopped', 'a.service does not run\n'),
  ...noSuccess('stop 7', 'nobody has looked whether it stopped'),
  ...noSuccess('unload 3', 'nothing was unloaded', 'a.service is on no machine\n'),
  ...noSuccess('unload 5', 'nobody has looked whether it was unloaded'),
  'submit-several 3': {
    because: 'a dot names a directory, not the unit ..service',
    stderr:
      'Error creating units: a directory is deployed as an application: fleetctl apply .\nTo send its units one by one, name their files.\n',
  },
  'submit-invalid 1': {
    because: 'the file is there: it is its type that is the trouble',
    stderr:
      'Error creating units: unable to find Unit(bad.target.service) in Registry or on filesystem\n' +
      'bad.target: a cluster runs no units of type target, only service, socket, timer, path, device, mount, automount\n',
  },
  'version 3': {
    because: noWordIsDropped,
    stdout: '',
    stderr: 'Error: version does not take "extra"\nSee "fleetctl version --help"\n',
    exit: 2,
  },
  'no-units-given 7': {
    because: 'status without a unit shows the whole cluster',
    stdout: '3 machines\n0 units: 0 running, 0 waiting, 0 failed\nEverything is well.\n',
  },
  'version 4': { because: 'who types --version wants the version', stdout: 'fleetctl version {{version}}\n' },
  ...wrongUsage('unknown-command-and-flags', {
    0: ['unknown command "nosuch" for "fleetctl"', 'See "fleetctl --help"'],
    1: ['unknown command "lst-units" for "fleetctl"', 'Did you mean list-units? See "fleetctl --help"'],
    2: ['unknown flag: --nosuch', 'See "fleetctl list-units --help"'],
    3: ['unknown flag: --nosuch', 'See "fleetctl list-units --help"'],
    8: [
      'unknown command "list" for "fleetctl"',
      'Did you mean list-apps, list-units or list-unit-files? See "fleetctl --help"',
    ],
    10: ['unknown command "s" for "fleetctl"', 'Did you mean scale, secret or start? See "fleetctl --help"'],
    12: ['--block-attempts is "x": expected a whole number', 'See "fleetctl start --help"'],
    13: ['--ssh-timeout is "abc": expected a number', 'See "fleetctl list-units --help"'],
  }),
  'unknown-command-and-flags 4': { because: oneDash, stdout: emptyList, stderr: '' },
  'unknown-command-and-flags 6': { because: oneDash, stdout: emptyList, stderr: '' },
  'unknown-command-and-flags 11': {
    because: noWordIsDropped,
    stderr: 'No machine has extra.service\nNo machine has args.service\n',
    exit: 1,
  },
  'list-units-and-files 14': { because: 'every list has --l', stderr: '' },
  ...wrongUsage('submit-other-flags', { 1: ['unknown flag: --no-block', 'See "fleetctl submit --help"'] }),
  ...withLine('submit-invalid 7', 'nosec.service', 'unable to find end of section', '1: [Unit'),
  ...withLine(
    'submit-invalid 8',
    'noeq.service',
    'unexpected newline encountered while parsing option name',
    '2: ExecStart',
  ),
  'submit-invalid 9': {
    because: 'trap 28: a line may have up to 1 MiB',
    stdout: 'Unit long.service inactive\n',
    stderr: '',
    exit: 0,
  },
  'submit-invalid 20': {
    because: 'long.service was accepted above',
    stdout: 'long.service\nunk.service\n',
  },
  'load 12': {
    because: 'nothing is half-done: when one unit cannot be found, none is created',
    stdout:
      'a.service\tloaded\nb.service\tloaded\ng.service\tloaded\n' +
      'g2.service\tloaded\nstuck.service\tloaded\nstuck2.service\tloaded\n',
  },
  'load-replace 5': {
    because: 'load stops nothing; what was not replaced is a failure, and the command that replaces it is named',
    stdout: '',
    stderr:
      "Warning: can not replace Unit(s.service) in state 'launched', use the appropriate command: " +
      'fleetctl start --replace s.service\n' +
      's.service is launched on m2 and keeps running; to stop it: fleetctl stop s.service\n',
    exit: 1,
  },
  'load-replace 6': {
    because: 'what was not replaced is a failure, and the command that replaces it is named',
    stderr:
      "Warning: can not replace Unit(a.service) in state 'loaded', use the appropriate command: " +
      'fleetctl load --replace a.service\n',
    exit: 1,
  },
  'load-replace 7': {
    because: 'load stops nothing',
    stderr:
      'WARNING: Unit s.service in registry differs from local unit file s.service. Add --replace to override.\n' +
      's.service is launched on m2 and keeps running; to stop it: fleetctl stop s.service\n',
  },
  'load-replace 8': {
    because: 's.service was not stopped above',
    stdout: 'a.service\tloaded\t\tloaded\ns.service\tlaunched\tlaunched\n',
  },
  'start-failing-units 2': {
    because: 'trap 22: a oneshot that has finished has done what it is there for',
    stderr: '',
    exit: 0,
  },
  'start-failing-units 6': {
    because: 'the test machine is quicker than the two seconds of --block-attempts=1',
    stdout: 'Unit nocmd2.service inactive\nUnit nocmd2.service launched on {{m3.short}}.../{{m3.ip}}\n',
    stderr:
      'Error waiting for units: Failed to find an active unit nocmd2.service within 2s, err: Failed to fetch states within 2s\n' +
      'Error waiting for systemd unit states, err: Failed to find an active unit nocmd2.service within 2s, err: Failed to fetch states within 2s\n',
  },
  'stop 14': {
    because: 'the fake systemd stops units at once',
    stdout:
      'UNIT\t\tMACHINE\t\t\tACTIVE\t\tSUB\na.service\t{{m1.short}}.../{{m1.ip}}\tactive\t\trunning\n' +
      'slow.service\t{{m2.short}}.../{{m2.ip}}\tinactive\tdead\n',
  },
  'stop 15': {
    because: 'trap 23: the others are stopped, waited for and told, whatever becomes of one',
    stdout: 'Unit a.service loaded on {{m1.short}}.../{{m1.ip}}\n',
    stderr: 'Unable to stop unit b.service in state inactive\nSuccessfully stopped units [a.service].\n',
  },
  'unload 6': {
    because: 'the engine has taken the unit off its machine by then',
    stdout: 'UNIT\t\tHASH\tDSTATE\t\tSTATE\t\tTARGET\na.service\t8b42b72\tinactive\tinactive\t-\n',
  },
  'unload 11': {
    because: 'trap 23: a unit that no machine has can be unloaded, too',
    stdout: 'Unit p.service inactive\n',
    stderr: 'Successfully unloaded units [p.service].\n',
  },
  'unload 12': {
    because: 'p.service was unloaded above',
    stdout: 'UNIT\t\tDSTATE\na.service\tinactive\nb.service\tinactive\np.service\tinactive\n',
  },
  'restart 2': {
    because: 'what was not restarted is a failure',
    stderr: 'Unable to restart unit i.service in state inactive\nSee "fleetctl start i.service".\n',
    exit: 1,
  },
  'restart 11': {
    because: 'what was not restarted is a failure',
    stderr: 'Unable to restart global unit g.service: not all of its machines run this fleetd\n',
    exit: 1,
  },
  'template-precedence 7': {
    because: 'who replaces an instance means the template here, not the one that the cluster has',
    stdout: 'Unit p@1.service inactive\n',
    stderr:
      'Unit p@.service in registry stays as it is, for instances to come; ' +
      'replace it with: fleetctl submit --replace p@.service\n',
    exit: 0,
  },
  'template-precedence 8': {
    because: 'p@1.service was replaced above',
    stdout: '[Unit]\nDescription=disk copy\n\n[Service]\nExecStart=/bin/sleep infinity\n',
  },
}

/** The original prints its help on stdout, the mistake twice, and ends with 0 (trap 20). */
function wrongUsage(
  name: string,
  steps: Readonly<Record<number, readonly [string, string]>>,
): Readonly<Record<string, Deviation>> {
  const because = 'what was not done is no success, nothing is on stdout, and the mistake is seen at once'
  return Object.fromEntries(
    Object.entries(steps).map(([step, [what, help]]) => [
      `${name} ${step}`,
      { because, stdout: '', stderr: `Error: ${what}\n${help}\n`, exit: 2 },
    ]),
  )
}

function withLine(step: string, file: string, why: string, line: string): Readonly<Record<string, Deviation>> {
  const stderr = `Error creating units: failed getting Unit(${file}) from file: ${why}\n${file}:${line}\n`
  return { [step]: { because: 'the line that is wrong is told', stderr } }
}

function notFound(step: string, unit: string, more = ''): Readonly<Record<string, Deviation>> {
  const because = 'nothing was done with a unit that is not there: that is a failure, and it is named'
  return { [step]: { because, stderr: `Units not found in registry: ${unit}\n${more}`, exit: 1 } }
}

function saidOnce(step: string, stdout: string): Readonly<Record<string, Deviation>> {
  return { [step]: { because: 'one thing is said once', stdout } }
}

function noSuccess(step: string, because: string, stderr = ''): Readonly<Record<string, Deviation>> {
  return { [step]: { because: `success is said of what was done: ${because}`, stderr } }
}

const unusedDeviations = new Set(Object.keys(deviations))
afterAll(() => expect([...unusedDeviations], 'deviations without a step').toEqual([]))

const folder = new URL('./dialogues/', import.meta.url)

for (const file of readdirSync(folder).sort()) {
  describe(file, () => {
    const cases: unknown = JSON.parse(readFileSync(new URL(file, folder), 'utf8'))
    if (!Array.isArray(cases)) throw new Error(`${file} is a list of cases`)
    for (const each of cases) {
      if (!isObject(each)) throw new Error(`${file}: a case is an object`)
      it(String(each['name']), () => replay(String(each['name']), stepsOf(each['steps'])))
    }
  })
}

async function replay(id: string, steps: readonly Step[]): Promise<void> {
  const world = await createWorld()
  world.api.isOriginal = true
  for (const [index, recorded] of steps.entries()) {
    const step = { ...recorded, ...deviations[`${id} ${index}`] }
    unusedDeviations.delete(`${id} ${index}`)
    for (const [path, text] of Object.entries(step.files ?? {})) {
      if (text === null) world.files.delete(path)
      else world.files.set(path, text)
      // The fake systemd runs no programs, so it is told which units fail.
      if (/^ExecStart=\/(bin\/false|no\/such)/m.test(text ?? '')) {
        for (const { systemd } of world.cluster.machines) systemd.failNextStart(path)
      }
    }
    for (const path of step.remove ?? []) world.files.delete(path)
    for (const [path, target] of Object.entries(step.links ?? {})) world.files.set(path, world.files.get(target) ?? '')
    if (step.patch !== undefined) await patchMachines(world, step.patch)
    if (step.argv === undefined) continue
    if (step.settles) await advance(world)
    const outcome = await fleetctlIn(world, step.argv.slice(1), step.exit === null ? { interruptAfterMs: 8000 } : {})
    const where = `${id} ${index}: ${step.argv.join(' ')}`
    const order = step.unordered ? sortLines : (text: string) => text
    if (step.stdout !== undefined) {
      expect(order(templated(outcome.stdout)), `${where}: stdout`).toBe(order(step.stdout))
    }
    if (step.exit === null) continue
    expect(templated(outcome.stderr), `${where}: stderr`).toBe(step.stderr ?? '')
    expect(outcome.exit, `${where}: exit`).toBe(step.exit)
  }
}

/** Machines may be swapped between units of an unordered step. */
const sortLines = (text: string): string =>
  text
    .replaceAll(/\{\{m\d/g, '{{m?')
    .split('\n')
    .sort()
    .join('\n')

function templated(text: string): string {
  let result = text
    .replace(`version ${version}\n`, 'version {{version}}\n')
    .replaceAll(/^\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d (WARN|INFO) \S+:/gm, '{{logtime}} $1 {{src}}:')
  for (const [index, { id, publicIp }] of machines.entries()) {
    result = result
      .replaceAll(id, `{{m${index + 1}}}`)
      .replaceAll(`${id.slice(0, 8)}...`, `{{m${index + 1}.short}}...`)
      .replaceAll(publicIp, `{{m${index + 1}.ip}}`)
  }
  return result
}

async function patchMachines({ cluster }: World, body: string): Promise<void> {
  const operations: unknown = JSON.parse(body)
  if (!Array.isArray(operations)) throw new Error('a patch is a list')
  for (const operation of operations) {
    if (!isObject(operation)) throw new Error('an operation is an object')
    const [, machine = '', , key = ''] = String(operation['path']).split('/')
    const machineId = cluster.machine(Number(/m(\d)/.exec(machine)?.[1] ?? 0) - 1).id
    const value = isObject(operation['value']) ? String(operation['value']['value']) : undefined
    const isRemoval = operation['op'] === 'remove' || value === undefined
    await cluster.client.changeMetadata([
      isRemoval ? { kind: 'remove', machineId, key } : { kind: 'set', machineId, key, value },
    ])
  }
}
