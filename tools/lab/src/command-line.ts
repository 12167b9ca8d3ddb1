/** The commands of `npm run lab -- …`. */
import {
  booleanFlag,
  type CommandDeclaration,
  type CommandEntry,
  type CommandLine,
  choiceFlag,
  defineCommand,
  type Example,
  exitCodes,
  type Flags,
  type Io,
  outputFlag,
  printTable,
  stringFlag,
} from '@cluster/cli'
import { containerEngines } from './containers/engine.ts'
import type { Lab } from './lab.ts'
import { renderMetadata } from './names.ts'
import type { ContainerEngine } from './state.ts'
import { parseStoreKind, type StoreKind, storeKinds } from './store-program.ts'

/** The dependencies of the commands; faked in tests. */
export type LabContext = {
  readonly io: Io
  /** Boots a cluster of that many machines and leaves it up; with the environment's store when none is given. */
  readonly up: (machines: number, store: StoreKind | undefined, engine: ContainerEngine | undefined) => Promise<Lab>
  /** Creates the machines' root file system if it is missing, and returns its folder. */
  readonly root: () => Promise<string>
  readonly open: () => Lab
  readonly down: (options: { readonly withCache: boolean }) => Promise<boolean>
  /** Runs a command on this terminal inside a machine. */
  readonly attach: (machine: string, command: readonly string[]) => Promise<number>
  readonly isInteractive: boolean
}

type LabCommand = CommandEntry<LabContext>

/** Expands the shorthand `lab 3` to `lab up 3`. */
export const expandUpShorthand = (argv: readonly string[]): readonly string[] =>
  /^\d+$/.test(argv[0] ?? '') ? ['up', ...argv] : argv

const define = <F extends Flags = Record<never, never>>(
  name: string,
  usage: string,
  summary: string,
  examples: readonly Example[],
  more: Pick<CommandDeclaration<LabContext, F>, 'flags' | 'ownArgsMax' | 'run'>,
): LabCommand => ({ name, summary, load: async () => defineCommand({ usage, examples, ...more }) })

const onMachine = (name: string, summary: string, act: (lab: Lab, machine: string) => Promise<unknown>): LabCommand =>
  define(name, 'MACHINE...', summary, [{ line: `lab ${name} m2`, about: summary }], {
    run: async (context, { args }) => {
      if (args.length === 0) return wrongUsage(context, `${name} needs the name of a machine, such as m2`)
      const lab = context.open()
      for (const machine of args) {
        await act(lab, machine)
        context.io.stderr.write(`${machine}: ${name} done\n`)
      }
      return exitCodes.done
    },
  })

const storeActs = {
  freeze: (lab: Lab) => lab.freezeStore(),
  thaw: (lab: Lab) => lab.thawStore(),
  kill: (lab: Lab) => lab.killStore(),
  start: (lab: Lab) => lab.startStore(),
  stop: (lab: Lab) => lab.stopStore(),
  restart: async (lab: Lab) => {
    await lab.stopStore()
    await lab.startStore()
  },
  wipe: (lab: Lab) => lab.wipeStore(),
  cut: (lab: Lab) => lab.cutStore(),
  restore: (lab: Lab) => lab.restoreStore(),
  fill: (lab: Lab) => lab.fillStoreDisk(),
  free: (lab: Lab) => lab.freeStoreDisk(),
} as const

const isStoreAct = (word: string | undefined): word is keyof typeof storeActs => word !== undefined && word in storeActs

/** The declaration of all `lab` commands, from which `lab --help` is generated. */
export const labCommandLine: CommandLine<LabContext> = {
  program: 'lab',
  version: '0.1.0',
  summary: 'Boots a cluster of real systemd machines on this host, to try things out and to break them.',
  flags: {},
  examples: [{ line: 'lab 3', about: 'three machines; in a terminal, opens a shell on the first' }],
  environmentPrefix: 'CLUSTER_LAB_FLAG_',
  commands: [
    define(
      'up',
      '[COUNT] [--store KIND] [--containers ENGINE]',
      'Boot COUNT machines (3) with fleetd and one store; "lab 3" for short',
      [
        { line: 'lab 3', about: 'three machines; in a terminal, opens a shell on the first' },
        { line: 'lab 3 --store etcd-v3', about: "the same with Debian's etcd, which has only its v3 API" },
        { line: 'lab 3 --containers docker', about: 'machines with docker, and images to try' },
      ],
      {
        flags: {
          store: stringFlag({
            placeholder: 'KIND',
            help: `What serves the store: ${storeKinds.join(', ')} (default: CLUSTER_LAB_STORE, or kvd)`,
          }),
          etcd: booleanFlag({ help: 'As --store etcd-v2', hidden: true }),
          containers: choiceFlag({
            choices: ['none', ...containerEngines],
            default: 'none',
            placeholder: 'ENGINE',
            help: 'What runs containers on the machines: docker, podman or none',
          }),
        },
        run: async (context, { args, flags }) => {
          const count = Number(args[0] ?? 3)
          if (!Number.isInteger(count)) return wrongUsage(context, `"${args[0]}" is not a number of machines`)
          const named = flags.etcd ? 'etcd' : flags.store
          const store = named === '' ? undefined : parseStoreKind(named)
          const engine = containerEngines.find((name) => name === flags.containers)
          const lab = await context.up(count, store, engine)
          const { stderr } = context.io
          stderr.write(`\n${(await lab.run('m1', ['fleetctl', 'list-machines'])).trimEnd()}\n\n`)
          stderr.write(howToGoOn)
          if (!context.isInteractive) return exitCodes.done
          stderr.write('This is a shell on m1. "exit" closes it; the lab keeps running.\n')
          await context.attach('m1', ['bash', '-l'])
          return exitCodes.done
        },
      },
    ),
    define(
      'exec',
      'MACHINE [--] COMMAND...',
      'Run a command on a machine',
      [{ line: 'lab exec m2 -- fleetctl list-units', about: 'list the units of the cluster, from m2' }],
      {
        // Everything after the machine belongs to the command, flags included.
        ownArgsMax: () => 1,
        run: async (context, { args: [machine, ...command] }) => {
          if (machine === undefined) return wrongUsage(context, 'exec needs the name of a machine, such as m2')
          if (command.length === 0) return wrongUsage(context, 'exec needs a command; for a shell: lab shell')
          return context.attach(machine, command)
        },
      },
    ),
    define(
      'shell',
      '[MACHINE]',
      'Open a shell on a machine (m1)',
      [{ line: 'lab shell m3', about: 'look around on m3' }],
      {
        run: (context, { args: [machine = 'm1'] }) => context.attach(machine, ['bash', '-l']),
      },
    ),
    define(
      'status',
      '[--output json]',
      'Show which machines are up, frozen, cut off or down',
      [{ line: 'lab status', about: 'machines and store' }],
      {
        flags: { output: outputFlag },
        run: async (context, { flags }) => {
          const status = await context.open().status()
          printTable(context.io, flags.output, {
            heading: ['NAME', 'CONDITION', 'ADDRESS', 'HOSTNAME', 'MACHINE ID', 'METADATA'],
            rows: [
              ...status.machines.map((machine) => [
                machine.name,
                machine.condition,
                machine.address,
                machine.hostname,
                machine.machineId,
                renderMetadata(machine.metadata),
              ]),
              ['store', status.store, '172.30.0.1', status.storeProgram, '-', '-'],
            ],
            json: status,
          })
          return exitCodes.done
        },
      },
    ),
    onMachine('kill', 'Cut the power of a machine', (lab, machine) => lab.kill(machine)),
    onMachine('boot', 'Boot a machine that is down', (lab, machine) => lab.boot(machine)),
    onMachine('reboot', 'Shut a machine down properly and boot it again', (lab, machine) => lab.reboot(machine)),
    onMachine('freeze', 'Freeze every process of a machine', (lab, machine) => lab.freeze(machine)),
    onMachine('thaw', 'Continue a frozen machine', (lab, machine) => lab.thaw(machine)),
    onMachine('cut', 'Disconnect a machine from the network', (lab, machine) => lab.cut(machine)),
    onMachine('restore', 'Reconnect a machine to the network', (lab, machine) => lab.restore(machine)),
    define(
      'store',
      'ACT',
      `Control the store: ${Object.keys(storeActs).join(', ')}`,
      [
        { line: 'lab store freeze', about: 'the store stops answering; nothing should stop or move' },
        { line: 'lab store fill', about: 'its disk is full, until "lab store free"' },
      ],
      {
        run: async (context, { args: [act] }) => {
          if (!isStoreAct(act)) return wrongUsage(context, `store takes one of ${Object.keys(storeActs).join(', ')}`)
          await storeActs[act](context.open())
          context.io.stderr.write(`store: ${act} done\n`)
          return exitCodes.done
        },
      },
    ),
    define(
      'root',
      '',
      'Make the root file system of the machines in advance; otherwise "up" makes it',
      [{ line: 'lab root', about: 'while this host is online' }],
      {
        run: async (context) => {
          context.io.stdout.write(`${await context.root()}\n`)
          return exitCodes.done
        },
      },
    ),
    define(
      'down',
      '[--cache]',
      'Remove the lab: processes, mounts, links and folders',
      [{ line: 'lab down', about: 'also works after a crash, and twice' }],
      {
        flags: { cache: booleanFlag({ help: 'Also remove the cached root file system' }) },
        run: async (context, { flags }) => {
          const wasThere = await context.down({ withCache: flags.cache })
          if (!wasThere) context.io.stderr.write('no lab is running: nothing to remove\n')
          return exitCodes.done
        },
      },
    ),
  ],
}

const howToGoOn = `The lab is up. Try:
  npm run lab -- exec m2 -- fleetctl start /opt/cluster/examples/hello.service
  npm run lab -- exec m1 -- fleetctl list-units
  npm run lab -- kill m3           cut the power (also: freeze, cut, reboot)
  npm run lab -- shell m2          open a shell on a machine
  npm run lab -- down              remove everything
`

function wrongUsage({ io }: LabContext, message: string): number {
  io.stderr.write(`${message}\nlab --help lists all commands\n`)
  return exitCodes.usage
}
