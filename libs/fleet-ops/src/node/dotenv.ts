/** Compares how Node, systemd and podman read a `.env` file. The result has only line numbers, because any text may be secret. */
import { parseEnv } from 'node:util'
import { hasContainerEnvFile, parseEnvironmentFile, type UnitOption } from '@cluster/unit-file/internal'

export type DotenvFindings = {
  /** The lines whose variable gets another value, or none, from `EnvironmentFile=` than from `node --env-file`. */
  readonly differingLines: readonly number[]
  /** The further lines that only a container gets wrong: podman's `--env-file` takes a line as it is, with its quotes. */
  readonly containerLines: readonly number[]
  /** The line that sets `PORT`. A variable of `EnvironmentFile=` overrides the port that the cluster assigns. */
  readonly portLine: number | undefined
  /** The line that sets `NODE_ENV` to another value than the `production` of a generated unit, which it overrides. */
  readonly nodeEnvLine: number | undefined
}

/** Finds the lines of a `.env` file that have an unexpected effect in `EnvironmentFile=`. Lines count from 1. */
export function checkDotenv(text: string): DotenvFindings {
  const [byNode, bySystemd] = [parseEnv(text), parseEnvironmentFile(text).environment]
  const lines = text.split(/\r?\n/)
  const names = lines.map((line) => /^\s*(?:export\s+)?(\w+)\s*=/.exec(line)?.[1])
  const differs = (name: string): boolean => Object.hasOwn(byNode, name) && byNode[name] !== bySystemd.get(name)
  const differsInContainer = (name: string, index: number): boolean =>
    Object.hasOwn(byNode, name) &&
    index === names.lastIndexOf(name) &&
    lines[index]?.trimStart() !== `${name}=${byNode[name]}`
  const linesWhere = (test: (name: string, index: number) => boolean): readonly number[] =>
    names.flatMap((name, index) => (name !== undefined && test(name, index) ? index + 1 : []))
  return {
    differingLines: linesWhere(differs),
    containerLines: linesWhere((name, index) => !differs(name) && differsInContainer(name, index)),
    portLine: bySystemd.has('PORT') ? names.lastIndexOf('PORT') + 1 : undefined,
    nodeEnvLine:
      (bySystemd.get('NODE_ENV') ?? 'production') === 'production' ? undefined : names.lastIndexOf('NODE_ENV') + 1,
  }
}

/** Whether a secret of this name is taken for a `.env` file. */
export const isDotenvName = (name: string): boolean => name.endsWith('.env')

/** Whose rules apply to a secret, by the options of the units that may use it. Without units, that is not known yet. */
export function findDotenvReader(
  name: string,
  units: readonly (readonly UnitOption[])[],
): 'container' | 'service' | 'unknown' {
  if (units.length === 0) return 'unknown'
  return units.some((options) => hasContainerEnvFile(options, name)) ? 'container' : 'service'
}
