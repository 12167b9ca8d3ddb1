/** Reads and checks the values of secrets. No message repeats a value, nor a path: it may be a value that was typed by mistake. */
import { repeatedFlag } from '@cluster/cli'
import { secretBytesMax } from '@cluster/fleet-api'
import { joinTruncated } from '@cluster/fleet-ops/internal'
import { checkDotenv, findDotenvReader, isDotenvName } from '@cluster/fleet-ops/internal/node'
import type { UnitOption } from '@cluster/unit-file/internal'
import type { CommandContext } from '../context.ts'
import { printStderr, refusal } from '../print/messages.ts'

/** A flag that gives a secret the content of a file. */
export const secretFileFlag = (help: string) => repeatedFlag({ placeholder: 'NAME=FILE', help })

/** The paths by the names of secrets; `undefined` unless each argument is `NAME=FILE`, with a name of its own. */
export function parseSecretFiles(args: readonly string[]): ReadonlyMap<string, string> | undefined {
  const pairs = args.flatMap((arg) => {
    const [, name, path] = /^([^/\s=]+)=(.+)$/s.exec(arg) ?? []
    return name === undefined || path === undefined ? [] : [[name, path] as const]
  })
  const paths = new Map(pairs)
  return paths.size === args.length ? paths : undefined
}

/** The values by name. @throws FleetctlError if one cannot be read, or `checkSecretValue` refuses it */
export async function readSecretFiles(context: CommandContext, paths: ReadonlyMap<string, string>) {
  const values: [name: string, value: Uint8Array][] = []
  for (const [name, path] of paths) {
    const read = await context.host.readFileOrPipe(path, secretBytesMax, context.signal)
    if (!read.ok)
      throw refusal(
        `Nothing done: the file for ${name} cannot be read (${read.error})`,
        `Write ${name}=FILE. A value comes from a file, never from an argument.`,
      )
    checkSecretValue(context, read.value, `the value of ${name}`)
    values.push([name, read.value])
  }
  return Object.fromEntries(values)
}

/**
 * Warns of the newline that `echo` and `base64` add to a password. A line for `EnvironmentFile=` may have one.
 *
 * @throws FleetctlError if the value is empty or too long
 */
export function checkSecretValue(context: CommandContext, value: Uint8Array, subject: string): void {
  if (value.length === 0 || value.length > secretBytesMax)
    throw refusal(
      `Nothing done: ${subject} ${value.length === 0 ? 'is empty' : `has more than ${secretBytesMax} bytes`}`,
    )
  if (!/^(?![A-Za-z_]\w*=[^=\r\n])[^\n\0]*\n$/.test(Buffer.from(value).toString('latin1'))) return
  printStderr(
    context,
    `Warning: ${subject} is one line that ends with a newline, which many programs take as part of a password.`,
    "  The newline is stored. To leave it out, use printf %s, or add: | tr -d '\\n'",
  )
}

/**
 * Warns of the lines of a secret named `*.env` that are written for a dotenv library, which has other rules than systemd and podman.
 *
 * @param units the options of the units that may read it; none before they are deployed
 */
export function warnOfDotenv(
  context: CommandContext,
  name: string,
  value: Uint8Array,
  units: readonly (readonly UnitOption[])[],
): void {
  if (!isDotenvName(name)) return
  const { differingLines, containerLines, portLine, nodeEnvLine } = checkDotenv(Buffer.from(value).toString())
  const quoted = joinTruncated(containerLines.map(String), 10)
  const reader = findDotenvReader(name, units)
  if (differingLines.length > 0)
    printStderr(
      context,
      `Warning: EnvironmentFile= reads these lines of ${name} differently than Node and dotenv do: ${joinTruncated(differingLines.map(String), 10)}`,
      '  Write each line without "export" and without a comment behind it. Then store it again.',
      `  For a service, write NAME='VALUE', with real line breaks instead of \\n. For a container, write NAME=VALUE, without quotes.`,
    )
  if (containerLines.length > 0 && reader === 'container')
    printStderr(
      context,
      `Warning: a container reads ${name}, and keeps the quotes and spaces of these lines: ${quoted}`,
      '  Write NAME=VALUE on one line, without quotes, and store it again.',
    )
  if (containerLines.length > 0 && reader === 'unknown')
    printStderr(
      context,
      `Note: these lines of ${name} suit a service, but a container would keep their quotes and spaces: ${quoted}`,
    )
  if (portLine !== undefined)
    printStderr(
      context,
      `Warning: line ${portLine} of ${name} sets PORT, which in EnvironmentFile= overrides the port that the cluster assigns.`,
      '  If the unit has Port=, remove that line, and store it again.',
    )
  if (nodeEnvLine !== undefined)
    printStderr(
      context,
      `Warning: line ${nodeEnvLine} of ${name} sets NODE_ENV, which in EnvironmentFile= overrides Environment=NODE_ENV=production.`,
      '  To run in production mode, remove that line, and store it again.',
    )
}
