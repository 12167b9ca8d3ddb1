/** `flanneld docker-opts`, `podman-opts`, `nspawn-opts`: print a container engine's settings for using the overlay. */

import { chmod, lstat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import {
  booleanFlag,
  type Command,
  defineCommand,
  type Invocation,
  outputFlag,
  printJson,
  stringFlag,
} from '@cluster/cli'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import type { SubnetEnv } from '@cluster/subnet'
import {
  parseEnvFile,
  parseSubnetEnv,
  podmanCreateArguments,
  renderDockerOptions,
  renderNspawnFiles,
  renderPodmanDefaultNetwork,
} from '@cluster/subnet/internal'
import type { FlanneldCommandContext } from '../command.ts'
import { FlanneldError } from '../errors.ts'
import { subcommandFlags } from '../flag-table.ts'
import { readSubnetFile } from '../subnet-file.ts'

/** The flags of all three commands. `consumer` is the program that reads the output. */
const containerFlags = (consumer: string) => ({
  f: stringFlag({ default: subcommandFlags.subnetFile.default, help: 'Subnet file to read' }),
  d: stringFlag({ help: 'Write to this file instead of standard output' }),
  output: { ...outputFlag, help: `Output format: table (as ${consumer} takes it), plain (the same) or json` },
})

type ContainerInvocation = Invocation<ReturnType<typeof containerFlags>>

/** Like mk-docker-opts.sh, falls back to the environment if the subnet file is missing. */
export const dockerOptionsCommand: Command<FlanneldCommandContext> = defineCommand({
  usage: '[-f FILE] [-d FILE] [-i] [-c] [-m] [-k KEY]',
  description:
    'Prints what mk-docker-opts.sh of flannel writes. Without -i and -c, prints both forms.\n' +
    'Fails while this machine has no subnet, so that docker cannot start outside the overlay.',
  examples: [{ line: 'flanneld docker-opts -d /run/docker_opts.env -i', about: 'As CoreOS starts docker' }],
  flags: {
    ...containerFlags('dockerd'),
    i: booleanFlag({ help: 'One variable for each option' }),
    c: booleanFlag({ help: 'All options in one variable' }),
    m: booleanFlag({ help: 'Leave out --ip-masq' }),
    k: stringFlag({ default: 'DOCKER_OPTS', help: 'Name of the variable with all options' }),
  },
  argsMax: 0,
  // mk-docker-opts.sh exits with 1 on a usage error, not with 2.
  usageExitCode: 1,
  run: async (context, invocation) => {
    const { flags } = invocation
    const file = fileNamed(context, invocation)
    const text = await readSubnetFile(file)
    if (text === undefined && (context.io.env['FLANNEL_SUBNET'] ?? '') === '') throw missing(file)
    const options = { individual: flags.i, combined: flags.c, withoutIpMasq: flags.m, combinedKey: flags.k }
    const rendered = renderDockerOptions(text === undefined ? undefined : parseEnvFile(text), options, context.io.env)
    if (!rendered.ok) throw invalid(file, rendered.error)
    const json = (): unknown => Object.fromEntries(parseEnvFile(rendered.value))
    await give(context, flags, rendered.value, json)
    return 0
  },
})

export const podmanOptionsCommand: Command<FlanneldCommandContext> = defineCommand({
  usage: '[--default] [-f FILE] [-d FILE]',
  description:
    'Prints the arguments for podman. If flanneld masquerades, podman uses a bridge that must already exist:\n' +
    'see nspawn-opts. With --default, prints the file that replaces the default network of podman: containers then need\n' +
    'no --network, and can publish ports.',
  examples: [
    { line: 'podman $(flanneld podman-opts)', about: 'Once for each subnet' },
    {
      line: 'flanneld podman-opts --default -d /etc/containers/networks/podman.json',
      about: 'For all containers that name no network',
    },
  ],
  flags: {
    ...containerFlags('podman'),
    default: booleanFlag({ help: 'Print the default network of podman instead' }),
  },
  argsMax: 0,
  run: async (context, invocation) => {
    const { flags } = invocation
    const env = await subnetEnv(context, invocation)
    if (flags.default) {
      const text = renderPodmanDefaultNetwork(env)
      await give(context, flags, text, () => JSON.parse(text))
      return 0
    }
    const words = podmanCreateArguments(env)
    await give(context, flags, `${words.join(' ')}\n`, () => words)
    return 0
  },
})

export const nspawnOptionsCommand: Command<FlanneldCommandContext> = defineCommand({
  usage: '[-f FILE] [-d DIRECTORY]',
  description:
    'The files make a bridge with the subnet of this machine and connect every systemd-nspawn@.service container to it.\n' +
    'With -d DIRECTORY, writes them below that directory; use / for this machine.',
  examples: [
    { line: 'flanneld nspawn-opts', about: 'To look at' },
    { line: 'flanneld nspawn-opts -d / && networkctl reload', about: 'To use them' },
  ],
  flags: containerFlags('systemd-networkd'),
  argsMax: 0,
  run: async (context, invocation) => {
    const { flags } = invocation
    const files = renderNspawnFiles(await subnetEnv(context, invocation))
    const folder = flags.d
    if (flags.output === 'json') printJson(context.io, files)
    else if (folder === '') for (const { path, text } of files) context.io.stdout.write(`# ${path}\n${text}\n`)
    for (const { path, text } of folder === '' ? [] : files) {
      const file = join(folder, path)
      // systemd-networkd does not run as root, so it must be able to read the directory whatever the umask is. Only
      // root may write.
      if (ensureDirectory(dirname(file), 0o755)) await chmod(dirname(file), 0o755)
      await writeFileAtomic(file, text, { mode: 0o644 })
    }
    return 0
  },
})

async function give(
  { io }: FlanneldCommandContext,
  flags: ContainerInvocation['flags'],
  text: string,
  json: () => unknown,
) {
  const file = flags.d
  if (file !== '') await writeTarget(file, text)
  else if (flags.output === 'json') printJson(io, json())
  else io.stdout.write(text)
}

/** Replaces a regular file atomically. Any other target, such as `/dev/stdout`, is written in place. */
async function writeTarget(path: string, text: string): Promise<void> {
  ensureDirectory(dirname(path))
  const there = await lstat(path).catch(() => undefined)
  if (there === undefined || there.isFile()) await writeFileAtomic(path, text, { mode: 0o644 })
  else await writeFile(path, text)
}

/**
 * Selects the subnet file to read. @throws FlanneldError `flanneld/usage` if there are several networks, because a
 * bridge belongs to one
 */
function fileNamed({ networks }: FlanneldCommandContext, { flags, given }: ContainerInvocation): string {
  const [first, ...others] = networks
  if (given.f || first === undefined) return flags.f
  if (others.length === 0) return first.subnetFile
  throw new FlanneldError('flanneld/usage', `there are ${networks.length} networks, but the options are for one`, {
    hint: `choose its subnet file: ${networks.map(({ subnetFile }) => `-f ${subnetFile}`).join(', or ')}`,
  })
}

const missing = (file: string): FlanneldError =>
  new FlanneldError('flanneld/subnet-file', `${file} does not exist`, {
    hint: 'start flanneld, which writes it, or name another file with -f',
  })

const invalid = (file: string, { message, hint }: { readonly message: string; readonly hint: string }): FlanneldError =>
  new FlanneldError('flanneld/subnet-file', `${file}: ${message}`, { hint })

async function subnetEnv(context: FlanneldCommandContext, invocation: ContainerInvocation): Promise<SubnetEnv> {
  const file = fileNamed(context, invocation)
  const text = await readSubnetFile(file)
  if (text === undefined) throw missing(file)
  const read = parseSubnetEnv(text)
  if (read.ok) return read.value
  throw invalid(file, read.error)
}
