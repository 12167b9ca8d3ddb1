/** `flanneld docker-opts`, `podman-opts`, `nspawn-opts`: what programs that start containers must be told. */

import { chmod, lstat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { outputForm, printJson } from '@cluster/cli'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import {
  parseSubnetEnv,
  parseVariables,
  podmanWords,
  renderDockerOptions,
  renderNspawnFiles,
  renderPodmanDefault,
  type SubnetEnv,
} from '@cluster/subnet'
import type { Context, Run } from '../command.ts'
import { FlanneldError } from '../errors.ts'
import { readSubnetFile } from '../subnet-file.ts'

type Flags = Parameters<Run>[1]['flags']

/** As mk-docker-opts.sh, which takes what a missing file does not say from the environment. */
export const dockerOptions: Run = async (context, { flags }) => {
  const file = fileNamed(context, flags)
  const text = await readSubnetFile(file)
  if (text === undefined && (context.io.env['FLANNEL_SUBNET'] ?? '') === '') throw missing(file)
  const rendered = renderDockerOptions(
    text === undefined ? undefined : parseVariables(text),
    {
      individual: flags.boolean('i'),
      combined: flags.boolean('c'),
      withoutIpMasq: flags.boolean('m'),
      combinedKey: flags.text('k'),
    },
    context.io.env,
  )
  if (!rendered.ok) {
    throw new FlanneldError('flanneld/subnet-file', `${file}: ${rendered.error.message}`, { hint: rendered.error.hint })
  }
  const json = (): unknown => Object.fromEntries(parseVariables(rendered.value))
  await give(context, flags, rendered.value, json)
  return 0
}

export const podmanOptions: Run = async (context, { flags }) => {
  const env = await subnetEnv(context, flags)
  if (flags.boolean('default')) {
    const text = renderPodmanDefault(env)
    await give(context, flags, text, () => JSON.parse(text))
    return 0
  }
  const words = podmanWords(env)
  await give(context, flags, `${words.join(' ')}\n`, () => words)
  return 0
}

export const nspawnOptions: Run = async (context, { flags }) => {
  const files = renderNspawnFiles(await subnetEnv(context, flags))
  const folder = flags.text('d')
  if (outputForm(flags.text('output')) === 'json') printJson(context.io, files)
  else if (folder === '') for (const { path, text } of files) context.io.stdout.write(`# ${path}\n${text}\n`)
  for (const { path, text } of folder === '' ? [] : files) {
    const file = join(folder, path)
    // systemd-networkd is not root: whatever the umask is, it has to get there, and nobody else may write.
    if (ensureDirectory(dirname(file), 0o755)) await chmod(dirname(file), 0o755)
    await writeFileAtomic(file, text, { mode: 0o644 })
  }
  return 0
}

async function give({ io }: Context, flags: Flags, text: string, json: () => unknown): Promise<void> {
  const file = flags.text('d')
  if (file !== '') await writeTarget(file, text)
  else if (outputForm(flags.text('output')) === 'json') printJson(io, json())
  else io.stdout.write(text)
}

/** A file is replaced; what else the name leads to, such as `/dev/stdout`, is written to. */
async function writeTarget(path: string, text: string): Promise<void> {
  ensureDirectory(dirname(path))
  const there = await lstat(path).catch(() => undefined)
  if (there === undefined || there.isFile()) await writeFileAtomic(path, text, { mode: 0o644 })
  else await writeFile(path, text)
}

/** @throws FlanneldError `flanneld/usage` where there are several: containers of one bridge are in one network */
function fileNamed({ networks }: Context, flags: Flags): string {
  const [first, ...others] = networks
  if (flags.given('f') || first === undefined) return flags.text('f')
  if (others.length === 0) return first.subnetFile
  throw new FlanneldError('flanneld/usage', `there are ${networks.length} networks, but the options are for one`, {
    hint: `choose its subnet file: ${networks.map(({ subnetFile }) => `-f ${subnetFile}`).join(', or ')}`,
  })
}

const missing = (file: string): FlanneldError =>
  new FlanneldError('flanneld/subnet-file', `${file} does not exist`, {
    hint: 'start flanneld, which writes it, or name another file with -f',
  })

async function subnetEnv(context: Context, flags: Flags): Promise<SubnetEnv> {
  const file = fileNamed(context, flags)
  const text = await readSubnetFile(file)
  if (text === undefined) throw missing(file)
  const read = parseSubnetEnv(text)
  if (read.ok) return read.value
  throw new FlanneldError('flanneld/subnet-file', `${file}: ${read.error.message}`, { hint: read.error.hint })
}
