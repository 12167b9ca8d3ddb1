/** The declaration of a daemon's options, from which file keys, variables, flags and help are derived. */
import { type Flags, flagName } from '@cluster/cli'

/** The arguments and the environment of a daemon. */
export type ConfigInput = {
  /** The arguments after the program's name. */
  readonly argv: readonly string[]
  readonly environment: Readonly<Record<string, string | undefined>>
}

/** A daemon's options. `agentTtl` is `agent_ttl` in the file, `FLEET_AGENT_TTL` and `--agent-ttl`. */
export type ConfigDeclaration<Options extends Flags = Flags> = {
  /** Name of the program, for help and messages. */
  readonly name: string
  readonly version: string
  /** One sentence: what the program does. */
  readonly summary: string
  /** The prefix of the options' environment variables, such as `FLEET_`. */
  readonly environmentPrefix: string
  /** The file that is read, if it exists, when `--config` is not given. */
  readonly defaultFile: string
  readonly options: Options
  /** The hint in the error for an argument that is not a flag. */
  readonly argumentHint?: string
}

/** `agentTtl` → `agent_ttl`. */
export const snakeCase = (optionName: string): string => flagName(optionName).replaceAll('-', '_')

/** `agent_ttl` → `--agent-ttl`. */
export const configKeyToFlag = (key: string): string => `--${key.replaceAll('_', '-')}`
