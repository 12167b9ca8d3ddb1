/** The command line of fleetctl: global flags and commands as declared, each with the file that runs it. */
import {
  type Command,
  type CommandLine,
  type Example,
  type Flag,
  type Flags,
  type Invocation,
  outputFlag,
  untilReaderGone,
} from '@cluster/cli'
import { isQuadletArgument } from '@cluster/fleet-ops'
import { isClusterError } from '@cluster/prelude'
import type { Context, FleetContext, RunCommand } from './context.ts'
import type { QuadletArguments, QuadletUse } from './files/quadlet-files.ts'
import { printFailure } from './print/failure.ts'
import { hint } from './print/log.ts'
import { version } from './version.ts'

const text = (placeholder: string, summary: string, byDefault = ''): Flag => ({
  kind: 'string',
  default: byDefault,
  placeholder,
  summary,
})
const toggle = (summary: string, short?: string): Flag => ({
  kind: 'boolean',
  default: false,
  summary,
  short,
})
const count = (summary: string, byDefault = 0): Flag => ({ kind: 'int', default: byDefault, summary })
const seconds = (summary: string, byDefault: number): Flag => ({
  kind: 'float',
  default: byDefault,
  placeholder: 'SECONDS',
  summary,
})
/** Old spellings and settings without effect: scripts that give them go on working. */
const accepted = (flag: Flag): Flag => ({ ...flag, hidden: true })

const globalFlags: Flags = {
  'ca-file': text('FILE', 'Trust a server certified by this authority'),
  'cert-file': text('FILE', 'Client certificate'),
  'crl-file': text('FILE', 'Refuse servers on this revocation list of --ca-file'),
  debug: accepted(toggle('Has no effect')),
  driver: text('API|etcd', 'Ask fleetd (API), or its store at --endpoint (etcd)', 'API'),
  endpoint: text('URL', 'Address of fleetd; or set FLEETCTL_ENDPOINT', 'unix:///var/run/fleet.sock'),
  'etcd-cafile': accepted(text('FILE', 'The same as --ca-file')),
  'etcd-certfile': accepted(text('FILE', 'The same as --cert-file')),
  'etcd-key-prefix': text('PREFIX', 'With --driver=etcd: where the store has the cluster', '/_coreos.com/fleet/'),
  'etcd-keyfile': accepted(text('FILE', 'The same as --key-file')),
  'experimental-api': accepted({ kind: 'boolean', default: true, summary: 'Has no effect' }),
  'key-file': text('FILE', 'Private key for --cert-file'),
  'known-hosts-file': text('FILE', 'Keep the SSH keys of machines here', '~/.fleetctl/known_hosts'),
  'no-color': toggle('Print no colours'),
  'password-file': text('FILE', 'Read the password of --user from this file, and do not ask for it'),
  'process-dir': text('DIR,...', 'Read logs here if fleetd runs units without systemd', '/run/fleet/process'),
  'request-timeout': seconds('With --driver=etcd: give up a request to the store after this time', 3),
  'ssh-timeout': seconds('Give up an SSH connection after this time', 10),
  'ssh-username': text('USER', 'Log in to machines as this user', 'core'),
  'strict-host-key-checking': { kind: 'boolean', default: true, summary: 'Refuse machines with unknown SSH keys' },
  'token-file': text('FILE', 'Show the token in this file, as "auth token" gives it; for https:// without --cert-file'),
  tunnel: text('[USER@]HOST[:PORT]', 'Reach the cluster through this machine, by SSH'),
  user: text('NAME', 'Log in to fleetd with the password of this user; for https://'),
}

const blockAttempts = count('Wait for at most N times 2 seconds (0 = no limit)')
const noBlock = toggle('Do not wait')
const replace = toggle('Replace a unit in the cluster when the local file differs')
const sign = accepted(toggle('Has no effect'))
const sshPort = count('Use this SSH port', 22)
const wait = accepted(toggle('Wait also for units that an original fleetd was told to start before'))
const full = toggle('Show whole IDs and hashes', 'l')
const noLegend = toggle('Leave out the column names')
const output = outputFlag
const watch = toggle('Show the list again when it changes, until Ctrl-C', 'w')
/** A list, and what shows it again and again where that is asked for. */
const listed =
  (load: () => Promise<{ readonly run: RunCommand }>) => async (): Promise<{ readonly run: RunCommand }> => {
    const { run } = await load()
    return {
      run: async (context, invocation) =>
        isWatched(invocation.flags)
          ? (await import('./watched-list.ts')).watch(run, context, invocation)
          : run(context, invocation),
    }
  }
const isWatched = (flags: Invocation['flags']): boolean => flags.boolean('watch')
const repeats = { repeats: true } as const

const example = (line: string, about: string): Example => ({ about, line: `fleetctl ${line}` })

type Declaration = Omit<Command<Context>, 'load'> & {
  /** Whether it goes on until somebody ends it. */
  readonly isEndless?: (flags: Invocation['flags']) => boolean
}

/** A command that talks to the daemon. */
const command = (
  { isEndless = () => false, ...declared }: Declaration,
  load: () => Promise<{ readonly run: RunCommand }>,
): Command<Context> => ({
  ...declared,
  load: async () => {
    const { run } = await load()
    return async (context, invocation) => {
      let opened: Awaited<ReturnType<Context['openFleet']>>
      try {
        opened = await context.openFleet(context)
      } catch (error) {
        // An endpoint that is none is refused in the original's one line.
        if (!isClusterError(error, 'fleet-api/invalid-endpoint')) {
          return printFailure(context, 'Unable to initialize client: ', error)
        }
        context.io.stderr.write(`Unable to initialize client: ${error.message}\n`)
        hint(context, error.hint ?? '')
        return 1
      }
      await using fleet = opened
      const given = await withQuadlet({ ...context, fleet }, declared.name, invocation).catch(
        (error: unknown) => void printFailure(context, '', error),
      )
      if (given === undefined) return 1
      const { args, files } = given
      if (!isEndless(invocation.flags)) return await run({ ...context, files, fleet }, { ...invocation, args })
      return await untilReaderGone(context.io, context.signal, (signal) =>
        run({ ...context, files, fleet, signal }, { ...invocation, args }),
      )
    }
  },
})

/** What commands do with the units of Quadlet files; the others do not take any. */
const quadletUses: Readonly<Record<string, QuadletUse>> = {
  submit: 'submit',
  load: 'start',
  start: 'start',
  'what-if': 'start',
  ...Object.fromEntries(
    ['stop', 'unload', 'destroy', 'restart', 'status', 'journal', 'cat', 'why'].map((name) => [name, 'act'] as const),
  ),
}

/** The arguments with units in the place of Quadlet files; undefined when something is wrong with those, which is then told. */
async function withQuadlet(
  { io, files, fleet, signal }: FleetContext,
  name: string,
  { args }: Invocation,
): Promise<Pick<QuadletArguments, 'args' | 'files'> | undefined> {
  const use = quadletUses[name]
  if (use === undefined || !args.some(isQuadletArgument)) return { args, files }
  const cluster = new Map((await fleet.listUnits(signal)).map((unit) => [unit.name, unit.options]))
  const found = await (await import('./files/quadlet-files.ts')).unitsForQuadlet(args, files, use, cluster)
  for (const { path, line, severity, message, remedy } of found.problems) {
    if (severity === 'error' || use !== 'act')
      io.stderr.write(`${path}:${line}: ${severity}: ${message}\n  ${remedy}\n`)
  }
  return found.problems.some(({ severity }) => severity === 'error') ? undefined : found
}

const machinesFrom = { wordsFrom: 'list-machines --full --no-legend --fields machine' }
const unitsFrom = { wordsFrom: 'list-unit-files --no-legend --fields unit' }
const machineNames = 'A machine is known by its ID, the beginning of its ID, its address or its host name.'

const units = { group: 'Units' }
const machines = { group: 'Machines' }
const planning = { group: 'Before you change something' }
const access = { group: 'Access' }
const others = { group: 'Other' }

/** Where a machine of a cluster has its things. */
const clusterFiles = {
  config: text('FILE', 'Configuration of fleetd', '/etc/fleet/fleet.conf'),
  dir: text('DIR', 'Folder for certificates and the store', '/var/lib/fleet'),
}

const commands: readonly Command<Context>[] = [
  command(
    {
      ...units,
      name: 'start',
      summary: 'Run units somewhere in the cluster',
      usage: 'start [--replace] [--no-block | --block-attempts N] UNIT...',
      description:
        'Sends units that the cluster does not have, chooses a machine for each, and starts them there.\n' +
        'web@1 is made from the template web@.service, in the cluster or in the same folder.\n' +
        'Waits until the units run.',
      examples: [
        example('start hello.service', 'The unit in this file'),
        example('start web@1 web@2 web@3', 'Three instances of a template'),
        example('start --replace units/*.service', 'A whole folder, with its latest changes'),
        example('start shop/', "All containers of a folder of podman's Quadlet files, on one machine"),
      ],
      flags: { 'block-attempts': blockAttempts, 'no-block': noBlock, replace, sign, wait, output },
      otherNames: ['run', 'up', 'create', 'apply', 'enable', 'deploy', 'launch'],
      ...unitsFrom,
    },
    () => import('./commands/start.ts'),
  ),
  command(
    {
      ...units,
      name: 'stop',
      summary: 'Stop units; they stay on their machines',
      usage: 'stop [--no-block | --block-attempts N] UNIT|PATTERN...',
      description: 'The units can be started again at once. "unload" also takes them off their machines.',
      examples: [example('stop hello.service', 'One unit'), example("stop 'web-*'", 'All units with a matching name')],
      flags: { 'block-attempts': blockAttempts, 'no-block': noBlock, output },
      otherNames: ['down', 'kill', 'disable'],
      ...unitsFrom,
    },
    () => import('./commands/stop.ts'),
  ),
  command(
    {
      ...units,
      name: 'restart',
      summary: 'Stop running units and start them again',
      usage: 'restart [--block-attempts N] UNIT|PATTERN...',
      description: 'Restarts one unit after another: the next one stops only when the one before runs again.',
      examples: [example('restart web@1 web@2', 'Two instances, never both down')],
      flags: { 'block-attempts': blockAttempts, output },
      otherNames: ['reload', 'try-restart', 'reload-or-restart'],
      ...unitsFrom,
    },
    () => import('./commands/restart.ts'),
  ),
  command(
    {
      ...units,
      name: 'status',
      summary: 'Show how units are doing, or the whole cluster',
      usage: 'status [UNIT|PATTERN...]',
      description:
        'Without a unit: machines, store, certificates, and units in trouble; exits with 1 if something needs you.\n' +
        'With units: runs systemctl if the unit is on this machine; else shows what its machine reports.\n' +
        'Exits with the code of systemctl: 0 if the unit runs, 3 if it does not.',
      examples: [
        example('status', 'Is everything well?'),
        example('status hello.service', 'One unit'),
        example("status 'web-*'", 'All units with a matching name'),
      ],
      flags: {
        output: {
          kind: 'string',
          default: 'text',
          placeholder: 'FORM',
          choices: ['text', 'json'],
          summary: 'Form of the answer without a unit: text or json',
        },
        'ssh-port': sshPort,
      },
      otherNames: ['describe', 'health', 'is-active', 'info', 'inspect'],
      ...unitsFrom,
    },
    () => import('./commands/status.ts'),
  ),
  command(
    {
      ...units,
      name: 'journal',
      summary: 'Show the log of a unit',
      usage: 'journal [--follow] [--lines N] UNIT',
      description:
        'Reads the log on the machine that has the unit, through fleetd; by SSH with --sudo and in rare forms.\n' +
        'Shows all machines of a global unit. With --follow, follows the unit to another machine.',
      examples: [
        example('journal --lines 100 hello.service', 'The last hundred lines'),
        example('journal -f hello.service', 'New lines as they appear'),
      ],
      flags: {
        follow: toggle('Keep printing new lines', 'f'),
        lines: { kind: 'int', default: 10, short: 'n', summary: 'Begin with the last N lines' },
        machine: text('MACHINE', 'Show what this machine has, such as the one that the unit was on before', ''),
        output: text('FORM', 'Form of the lines, as journalctl knows them: short, cat, json, ...', 'short'),
        'ssh-port': sshPort,
        sudo: toggle('Run journalctl with sudo'),
      },
      isEndless: (flags) => flags.boolean('follow'),
      otherNames: ['log', 'logs', 'journalctl', 'tail'],
      ...unitsFrom,
    },
    () => import('./commands/journal.ts'),
  ),
  command(
    {
      ...units,
      name: 'why',
      summary: 'Explain why a unit runs where it runs, or nowhere',
      usage: 'why [--machine MACHINE] UNIT',
      description:
        'Shows which machines can run the unit, and the line of the unit file that rules out the others.\n' +
        'If no machine can run the unit, it also lists changes that would help (each one tested).\n' +
        'UNIT may be a file that is not in the cluster yet.',
      examples: [
        example('why hello.service', 'A unit that does not start'),
        example('why hello.service --machine m2', 'Why not on this machine?'),
        example('why units/web.service', 'A file, before you start it'),
      ],
      flags: {
        all: toggle('Name every machine, not only the first few'),
        full,
        machine: text('MACHINE', 'Show only what this machine says', ''),
        output,
      },
      otherNames: ['explain'],
      ...unitsFrom,
    },
    () => import('./commands/why.ts'),
  ),
  command(
    {
      ...units,
      name: 'list-units',
      summary: 'List units that machines have, with their state',
      usage: 'list-units [--state STATE] [--machine MACHINE] [UNIT|PATTERN]...',
      description:
        'Shows one line for each unit and machine, and below the list why units are in trouble.\n' +
        'Units without a machine are not listed: see "list-unit-files".',
      examples: [
        example('list-units --state failed', 'What is broken, and why'),
        example("list-units 'web-*' --machine m2", 'Some units of one machine'),
        example('list-units --output json', 'For a script'),
      ],
      flags: {
        fields: text('LIST', 'Columns: unit, machine, load, active, sub, hash, reason', 'unit,machine,active,sub'),
        full,
        machine: { ...text('MACHINE', 'Show only units on this machine'), ...repeats },
        'no-legend': noLegend,
        output,
        state: { ...text('STATE', 'Show only this state: active, failed, running, ...'), ...repeats },
        watch,
      },
      isEndless: isWatched,
      otherNames: ['ls', 'ps', 'units', 'get'],
      ...unitsFrom,
    },
    listed(() => import('./commands/list-units.ts')),
  ),
  command(
    {
      ...units,
      name: 'list-unit-files',
      summary: 'List all units of the cluster, running or not',
      usage: 'list-unit-files [--state STATE] [--machine MACHINE] [UNIT|PATTERN]...',
      description: 'DSTATE is the state that you asked for, STATE the current state, TARGET the chosen machine.',
      examples: [
        example('list-unit-files --state inactive', 'Units that nobody has started'),
        example('list-unit-files --fields unit --no-legend', 'Only names, for a script'),
      ],
      flags: {
        fields: text(
          'LIST',
          'Columns: unit, hash, dstate, state, target, global, desc',
          'unit,hash,dstate,state,target',
        ),
        full,
        machine: { ...text('MACHINE', 'Show only units on this machine'), ...repeats },
        'no-legend': noLegend,
        output,
        state: { ...text('STATE', 'Show only this state: inactive, loaded or launched'), ...repeats },
        watch,
      },
      isEndless: isWatched,
      otherNames: ['files'],
      ...unitsFrom,
    },
    listed(() => import('./commands/list-unit-files.ts')),
  ),
  command(
    {
      ...units,
      name: 'adopt',
      summary: 'Take over services that run on this computer, without a restart',
      usage: 'adopt [--yes] UNIT... | --all',
      description:
        'First shows what would be taken over, and asks. The services go on running, with the same processes, and stay on\n' +
        'this machine. Of a unit that the cluster has, shows what is different here, such as drop-ins.',
      examples: [
        example('adopt web.service', 'One service of this computer'),
        example('adopt --all', 'All that run from files in /etc/systemd/system'),
      ],
      flags: {
        all: toggle('Take over all services whose files are in /etc/systemd/system'),
        'units-directory': text('DIR', 'Where fleetd of this machine keeps its unit files', '/run/fleet/units'),
        yes: toggle('Do not ask', 'y'),
      },
      otherNames: ['import', 'takeover'],
    },
    () => import('./commands/adopt.ts'),
  ),
  command(
    {
      ...units,
      name: 'cat',
      summary: 'Print the text of a unit as the cluster has it',
      usage: 'cat UNIT',
      description: 'The cluster keeps sections and options in order, but no comments and no blank lines.',
      examples: [example('cat hello.service', 'What was sent')],
      flags: { output },
      otherNames: ['show', 'print'],
      ...unitsFrom,
    },
    () => import('./commands/cat.ts'),
  ),
  command(
    {
      ...units,
      name: 'submit',
      summary: 'Send units to the cluster without starting them',
      usage: 'submit [--replace] UNIT...',
      description: 'A unit that the cluster already has stays as it is, unless you add --replace.',
      examples: [example('submit web@.service', 'A template'), example('submit units/*', 'A folder')],
      flags: { replace, sign, output },
      otherNames: ['add', 'upload', 'push'],
    },
    () => import('./commands/submit.ts'),
  ),
  command(
    {
      ...units,
      name: 'load',
      summary: 'Put units on machines without starting them',
      usage: 'load [--replace] [--no-block | --block-attempts N] UNIT...',
      description:
        'Sends units that the cluster does not have, and waits until a machine has loaded each of them.\n' +
        'A running unit keeps running.',
      examples: [example('load units/*.service', 'A folder')],
      flags: { 'block-attempts': blockAttempts, 'no-block': noBlock, replace, sign, wait, output },
      otherNames: ['schedule'],
      ...unitsFrom,
    },
    () => import('./commands/load.ts'),
  ),
  command(
    {
      ...units,
      name: 'unload',
      summary: 'Take units off their machines; they stay in the cluster',
      usage: 'unload [--no-block | --block-attempts N] UNIT|PATTERN...',
      description: 'Stops units that run.',
      examples: [
        example('unload hello.service', 'One unit'),
        example("unload 'web-*'", 'All units with a matching name'),
      ],
      flags: { 'block-attempts': blockAttempts, 'no-block': noBlock, output },
      otherNames: ['unschedule'],
      ...unitsFrom,
    },
    () => import('./commands/unload.ts'),
  ),
  command(
    {
      ...units,
      name: 'destroy',
      summary: 'Stop units and remove them from the cluster',
      usage: 'destroy [--no-block | --block-attempts N] UNIT|PATTERN...',
      description: 'Waits until the machines have stopped them. Local files stay.',
      examples: [
        example('destroy hello.service web@1', 'Two units'),
        example("destroy 'web-*'", 'All units with a matching name'),
      ],
      flags: { 'block-attempts': blockAttempts, 'no-block': noBlock, output },
      otherNames: ['delete', 'remove', 'rm', 'del'],
      ...unitsFrom,
    },
    () => import('./commands/destroy.ts'),
  ),
  command(
    {
      ...machines,
      name: 'list-machines',
      summary: 'List the machines that are up',
      usage: 'list-machines [--metadata KEY[=VALUE]] [MACHINE|PATTERN]...',
      description: 'Machines that are away are not listed.',
      examples: [
        example('list-machines', 'All of them'),
        example('list-machines --metadata disk=ssd', 'Only those with an SSD'),
        example('list-machines --output json', 'For a script'),
      ],
      flags: {
        fields: text('LIST', 'Columns: machine, ip, host, metadata, cordon', 'machine,ip,metadata'),
        full,
        metadata: { ...text('KEY[=VALUE]', 'Show only machines with this metadata'), ...repeats },
        'no-legend': noLegend,
        output,
        watch,
      },
      isEndless: isWatched,
      otherNames: ['machines', 'nodes', 'hosts', 'list-nodes'],
      ...machinesFrom,
    },
    listed(() => import('./commands/list-machines.ts')),
  ),
  command(
    {
      ...machines,
      name: 'ssh',
      summary: 'Open a shell or run a command on a machine',
      usage: 'ssh [-A] MACHINE|UNIT [COMMAND...]',
      description:
        'Uses the ssh of this computer. With a unit, goes to the machine that has it. COMMAND takes all words that\n' +
        'follow, flags too, and gives its exit code.',
      examples: [
        example('ssh m1', 'A shell on this machine'),
        example('ssh m1 sudo reboot', 'One command'),
        example('ssh hello.service', 'A shell where this unit runs'),
        example('--tunnel m1.example.org ssh m2', 'Through another machine'),
      ],
      flags: {
        'forward-agent': toggle('Let the machine use your SSH keys', 'A'),
        machine: { ...text('MACHINE', 'Go to this machine'), short: 'm' },
        'ssh-port': sshPort,
        unit: { ...text('UNIT', 'Go to the machine that has this unit'), short: 'u' },
      },
      ownArgsMax: (given) => (given.has('machine') || given.has('unit') ? 0 : 1),
      otherNames: ['exec', 'shell', 'connect', 'login'],
      ...machinesFrom,
    },
    () => import('./commands/ssh.ts'),
  ),
  command(
    {
      ...machines,
      name: 'cordon',
      summary: 'Send no new units to machines; running units stay',
      usage: 'cordon MACHINE...',
      description: `${machineNames}\nA cordon ends with "uncordon". Global units ignore it.`,
      examples: [example('cordon m1', 'Nothing new on this machine')],
      flags: { output },
      ...machinesFrom,
    },
    () => import('./commands/cordon.ts'),
  ),
  command(
    {
      ...machines,
      name: 'uncordon',
      summary: 'Send units to machines again; ends a drain',
      usage: 'uncordon MACHINE...',
      description: `${machineNames}\nAlso works for a machine that is away. Units that have moved do not come back.`,
      examples: [example('uncordon m1', 'The machine is back in use')],
      flags: { output },
      ...machinesFrom,
    },
    () => import('./commands/uncordon.ts'),
  ),
  command(
    {
      ...machines,
      name: 'drain',
      summary: 'Move all units off machines',
      usage: 'drain [--yes] [--timeout SECONDS] MACHINE...',
      description:
        'First shows what would move and what fits nowhere else, and asks. Then cordons the machines and moves\n' +
        'their units. What fits nowhere else stays until it fits. Global units stay. "uncordon" ends a drain.\n' +
        'Exits with 0 when no unit is left. Ctrl-C stops the waiting, not the drain.',
      examples: [
        example('drain m1', 'Before you switch the machine off'),
        example('drain --yes m1 && ssh m1 poweroff', 'In a script'),
      ],
      flags: {
        all: toggle('Name every move, unit and machine, not only the first few'),
        full,
        output,
        timeout: seconds('Wait at most this long (0 = no limit)', 300),
        yes: toggle('Do not ask', 'y'),
      },
      otherNames: ['evacuate'],
      ...machinesFrom,
    },
    () => import('./commands/drain.ts'),
  ),
  command(
    {
      ...machines,
      name: 'brake',
      summary: 'Show or release units that wait after many machines were lost',
      usage: 'brake [release]',
      description:
        'When several machines vanish at once, it may be the network. Only a third of all units move then; the others\n' +
        'wait for their machines to return. "release" moves the units of machines that are away now.',
      examples: [
        example('brake', 'Is anything held back?'),
        example('brake release', 'The machines are lost for good'),
      ],
      flags: { output },
      words: ['release', 'status'],
    },
    () => import('./commands/brake.ts'),
  ),
  command(
    {
      ...machines,
      name: 'engine',
      summary: 'Show which machine places units now',
      usage: 'engine [--full]',
      description: 'One fleetd of the cluster places all units. If its machine is lost, another one takes over.',
      examples: [example('ssh "$(fleetctl engine --full)" journalctl -u fleetd', 'What does it do?')],
      flags: { full, output },
      otherNames: ['leader'],
    },
    () => import('./commands/engine.ts'),
  ),
  command(
    {
      ...machines,
      name: 'store',
      summary: 'Show and change which machines keep the store of the cluster',
      usage: 'store [status] | add MACHINE|URL | remove MACHINE|URL',
      description:
        'Three machines keep the store together, so that any one may fail. "status" shows them, and how many may fail\n' +
        'now. "add" waits until the machine has all data and counts. "remove" takes one out for good; refused while the\n' +
        'others would be no majority. To replace a dead machine, remove it, then add another one.',
      examples: [
        example('store', 'May a machine fail now?'),
        example('store add 10.0.0.12', 'One more machine for the store'),
        example('store remove 10.0.0.13', 'This machine is gone for good'),
      ],
      flags: { output },
      words: ['add', 'remove', 'status'],
      otherNames: ['members', 'member'],
      ...machinesFrom,
    },
    () => import('./commands/store.ts'),
  ),
  {
    ...machines,
    name: 'doctor',
    summary: 'Find what is wrong with this machine, or with a connection',
    usage: 'doctor [tls HOST[:PORT]]',
    description:
      'Checks systemd, cgroups, clocks, names, SELinux, disk, ports, firewall, store and fleetd, and says what to do.\n' +
      'With tls: ' +
      'connects to a fleetd or a store over TLS and lists what is wrong with the certificates of both sides.\n' +
      'The port is 49153 if you give none.',
    examples: [
      example('doctor', 'Why is this machine no good member?'),
      example('--ca-file ca.crt doctor tls 10.0.0.1', 'Is its certificate good?'),
      example(
        '--ca-file ca.crt --cert-file ann.crt --key-file ann.key doctor tls 10.0.0.1:2379',
        'Does the store let me in?',
      ),
    ],
    flags: { output },
    words: ['tls'],
    load: async () => (await import('./commands/doctor.ts')).run,
  },
  {
    ...planning,
    name: 'lint',
    summary: 'Find mistakes in unit files',
    usage: 'lint [--fix] FILE|FOLDER|-...',
    description:
      'Reads files on this computer, each by itself and all together. Does not ask the cluster.\n' +
      'Exits with 1 if there are errors.',
    examples: [
      example('lint units/', 'A folder, with its drop-ins'),
      example('lint --fix units/web@.service', 'Repair mistakes that have only one solution'),
      example('lint --output sarif units/', 'For a code host'),
      example('lint --name web.service - < draft', 'A text from elsewhere'),
    ],
    flags: {
      fix: toggle('Repair the files in place; comments and order stay'),
      'max-findings': count('Show at most N findings per file, worst first (0 = all)', 200),
      name: text('UNIT', 'Name of the unit on stdin', 'stdin.service'),
      output: {
        kind: 'string',
        default: 'text',
        placeholder: 'FORM',
        choices: ['text', 'json', 'sarif'],
        summary: 'Form of the answer: text, json or sarif',
      },
      severity: {
        kind: 'string',
        default: 'warning',
        placeholder: 'LEVEL',
        choices: ['error', 'warning', 'info'],
        summary: 'Show findings from this level on: error, warning or info',
      },
      'systemd-version': count('The oldest systemd that runs these units', 252),
      'this-machine': toggle('Also check that programs and other units exist on this computer'),
    },
    otherNames: ['check', 'validate'],
    load: async () => {
      const [{ runOn }, { lintFiles }] = await Promise.all([
        import('./commands/lint.ts'),
        import('./files/lint-files.ts'),
      ])
      return runOn(lintFiles)
    },
  },
  command(
    {
      ...planning,
      name: 'what-if',
      summary: 'Show what a change would do, without making it',
      usage:
        'what-if drain|lose MACHINE... | lose --any N | lose --by KEY | add-machine | add|edit FILE... | remove UNIT...',
      description:
        'Shows which units would move, which would find no machine and why, and the load of machines before and after.\n' +
        '"lose --any 2" tries every two machines, "lose --by zone" every zone, and shows the worst case.\n' +
        'With --fail-on-unplaced, exits with 1 if a unit would find no machine.',
      examples: [
        example('what-if drain m1', 'Before you switch the machine off'),
        example('what-if lose --any 2 --fail-on-unplaced', 'In CI: may any two machines fail?'),
        example('what-if add units/*.service', 'Do these units fit?'),
        example('what-if add-machine --metadata disk=ssd', 'Would one more machine help?'),
      ],
      flags: {
        all: toggle('Name every move, unit and machine, not only the first few'),
        any: count('Lose every set of N machines: 1, 2 or 3', 0),
        by: text('KEY[=VALUE]', 'Lose all machines with this metadata; with KEY alone, each value in turn'),
        count: count('Add N machines', 1),
        'fail-on-unplaced': toggle('Exit with 1 if a unit would find no machine'),
        full,
        metadata: { ...text('KEY=VALUE', 'Metadata of the added machines'), ...repeats },
        output,
      },
      words: ['add', 'add-machine', 'drain', 'edit', 'lose', 'remove'],
      otherNames: ['plan', 'simulate'],
      ...machinesFrom,
    },
    () => import('./commands/what-if.ts'),
  ),
  {
    ...access,
    name: 'cluster',
    summary: 'Make this machine the first of a cluster, let it join one, or replace the authority',
    usage: 'cluster init [ADDRESS] | join [ADDRESS] [--store] | rotate-ca',
    description:
      'Makes certificates for this machine, and writes them and the configuration of fleetd. Needs root; start fleetd next.\n' +
      '"init" also makes the authority of the cluster. "join" reads a token, as "token create" prints it.\n' +
      'ADDRESS is where other machines reach this one; name it if there are several.\n' +
      'The store is on the first machine, and on those that join with --store. Have one or three of them.\n' +
      '"rotate-ca" gives the running cluster a new authority, and each machine a new certificate. Run it on the first machine.',
    examples: [
      example('cluster init', 'The first machine'),
      example('cluster init 10.0.0.11', 'The same, on this one of its addresses'),
    ],
    flags: {
      ...clusterFiles,
      'machine-id': text('ID', 'If fleetd is told another ID than that in /etc/machine-id'),
      port: count('The first of three ports: store, its members, machines that join', 2379),
      store: toggle('This machine keeps the store, too'),
      timeout: count('How many seconds "rotate-ca" waits for the machines', 120),
    },
    words: ['init', 'join', 'rotate-ca'],
    otherNames: ['init', 'join'],
    load: async () => (await import('./commands/cluster.ts')).run,
  },
  {
    ...access,
    name: 'token',
    summary: 'Print a line that lets another machine join the cluster',
    usage: 'token create [--store] [--minutes N] [--replace ID]',
    description:
      'Paste the line on the other machine, as root. It is good for several machines, until its time is over.\n' +
      'Whoever has it can read all units. With --store, he can run anything on every machine of the cluster.',
    examples: [example('token create', 'On the first machine')],
    flags: {
      ...clusterFiles,
      minutes: count('How long the token is good', 60),
      replace: text('ID', 'Only for one machine, which takes this ID of a revoked or expired one'),
      store: toggle('The other machine keeps the store, too'),
    },
    words: ['create'],
    load: async () => (await import('./commands/token.ts')).run,
  },
  {
    ...access,
    name: 'machine',
    summary: 'Shut a machine out of the cluster',
    usage: 'machine revoke MACHINE',
    description:
      'For a machine that was stolen or is gone for good: all others refuse its certificate, within seconds.\n' +
      'Use the first machine, and the ID of the other, the beginning of its ID, or its address.',
    examples: [example('machine revoke 10.0.0.13', 'The machine with this address')],
    flags: clusterFiles,
    words: ['revoke'],
    load: async () => (await import('./commands/machine.ts')).run,
  },
  command(
    {
      ...access,
      name: 'auth',
      summary: 'Show and change who may do what',
      usage:
        'auth [list] | on | off | grant USER ROLE... | revoke USER [ROLE...] | token|password USER | can-i USER VERB [UNIT|MACHINE]',
      description:
        'Roles: viewer (sees everything), operator (also starts and stops units), deployer (also submits and removes\n' +
        'units, which means root on every machine), admin (everything). "operator:web@*" is for some units only.\n' +
        'USER is the common name of a client certificate, or has a token or a password. Roles hold after "auth on".\n' +
        'Whoever can use the unix socket of a fleetd may do everything.',
      examples: [
        example("auth grant deploy 'operator:web@*'", 'May start and stop these units'),
        example('auth token deploy > deploy.token', 'For --token-file, or for curl with "Authorization: Bearer"'),
        example('auth password ann', 'Asks for a new password, for --user or for curl -u'),
        example('auth can-i deploy stop db.service', 'Explains the decision'),
        example('auth on', 'From now on, the roles hold'),
      ],
      flags: { output },
      words: ['can-i', 'grant', 'list', 'off', 'on', 'password', 'revoke', 'token'],
      otherNames: ['access', 'rbac', 'roles', 'users'],
    },
    () => import('./commands/auth.ts'),
  ),
  {
    ...others,
    name: 'completion',
    summary: 'Print a script that completes commands in your shell',
    usage: 'completion bash|zsh|fish',
    description: 'Completes commands, flags, units and machines.',
    examples: [example('completion bash > /etc/bash_completion.d/fleetctl', 'For all users')],
    flags: {},
    words: ['bash', 'fish', 'zsh'],
    load: async () => (await import('./commands/completion.ts')).runFor(fleetctl),
  },
  command(
    {
      ...others,
      name: 'version',
      summary: 'Print the version',
      usage: 'version',
      description: 'Prints the version of fleetctl, not that of the cluster.',
      examples: [],
      flags: { output },
      argsMax: 0,
    },
    () => import('./commands/version.ts'),
  ),
  {
    name: 'fd-forward',
    summary: 'Connect stdin and stdout with a socket',
    usage: 'fd-forward SOCKET',
    description: 'A fleetctl on another computer runs this here for its --tunnel.',
    examples: [],
    flags: {},
    hidden: true,
    load: async () => (await import('./commands/fd-forward.ts')).run,
  },
  command(
    {
      name: 'verify',
      summary: 'Has no effect',
      usage: 'verify UNIT',
      description: 'Units are no longer signed.',
      examples: [],
      flags: {},
      hidden: true,
    },
    () => import('./commands/verify.ts'),
  ),
]

export const fleetctl: CommandLine<Context> = {
  program: 'fleetctl',
  version,
  summary: 'fleetctl runs systemd units on a cluster of machines.',
  examples: [
    example('start hello.service', 'Run the unit in this file on some machine'),
    example('list-units --state failed', 'See what is broken, and why'),
    example('journal -f hello.service', 'Follow its log'),
    example('why hello.service', 'Find out why it runs there, or nowhere'),
  ],
  flags: globalFlags,
  environmentPrefix: 'FLEETCTL_',
  commands,
}
