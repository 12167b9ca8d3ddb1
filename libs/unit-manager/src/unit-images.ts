/** Finds the container images of a unit, so that they can be pulled before the unit is started. Pure. */
import type { UnitOption } from '@cluster/unit-file'
import { expandFleetSpecifiers, findContainerRunCommands } from '@cluster/unit-file/internal'
import { isConfined } from './confinement.ts'
import { SystemdError } from './errors.ts'
import { canPrePull } from './image-pull.ts'

/** An image, and the program that runs it, as the unit names it: `/usr/bin/docker`. */
export type ContainerImage = { readonly client: string; readonly image: string }

/**
 * The images of a unit's `docker run` and the like, except those whose name only systemd can expand. A confined unit has
 * none, because a pull ahead of its start runs as root.
 */
export function findUnitImages(unit: string, options: readonly UnitOption[]): readonly ContainerImage[] {
  if (isConfined(options)) return []
  // A file may override a variable.
  const assignments = valuesOf(options, /^EnvironmentFile$/).length > 0 ? [] : valuesOf(options, /^Environment$/)
  const pairs = assignments.flatMap((line) => [...line.matchAll(/(?:^|[\s"'])(\w+)=["']?([^\s"']*)/g)])
  const variables = new Map(pairs.map(([, name, value]) => [name, value]))
  const images = valuesOf(options, /^ExecStart/)
    // Of the values of `--pull`, only `never` rules a pull out.
    .flatMap((line) => findContainerRunCommands(line.replace(/\s--pull[= ](?:always|missing|newer)\b/, '')))
    .map((run) => {
      const image = run.image.replace(/\$\{(\w+)\}/g, (whole, name) => variables.get(name) ?? whole)
      return { ...run, image: expandFleetSpecifiers(unit, image) }
    })
    .filter((run) => canPrePull(run) && !/[%$]/.test(run.client + run.image))
  return [...new Map(images.map(({ client, image }) => [`${client} ${image}`, { client, image }])).values()]
}

/**
 * Whether the unit may get its images in a way that a plain `pull` does not: it logs in, builds them, or has another
 * daemon or proxy. A failed pull then does not mean that the unit cannot start.
 */
export const providesOwnImages = (options: readonly UnitOption[]): boolean =>
  valuesOf(options, /^Environment$/).some((line) =>
    /\b(?:DOCKER_|CONTAINERS?_|REGISTRY_AUTH|https?_proxy=)/i.test(line),
  ) ||
  valuesOf(options, /^ExecStart/).some((line) => /\b(?:docker|podman|nerdctl) +-| localhost\//.test(line)) ||
  valuesOf(options, /^ExecStartPre$/).some((line) => /\b(?:login|build|load|import|tag)\b/.test(line)) ||
  options.some(({ name, value }) => /^(?:Requires|Wants)$/.test(name) && /(?:build|image|login)\.service/.test(value))

const valuesOf = (options: readonly UnitOption[], key: RegExp): readonly string[] =>
  options.flatMap(({ section, name, value }) =>
    section === 'Service' && key.test(name) ? [value.replaceAll('\\\n', ' ')] : [],
  )

/**
 * Implements `UnitManager.pullImage`.
 *
 * @param run runs a command, and resolves to its error output if it fails
 */
export async function pullMissingImage(
  { client, image }: ContainerImage,
  run: (argv: readonly string[]) => Promise<string | undefined>,
): Promise<void> {
  if ((await run([client, 'image', 'inspect', image])) === undefined) return
  const failure = await run([client, 'pull', '-q', image])
  if (failure === undefined) return
  throw new SystemdError(
    'systemd/refused',
    `the image ${image} cannot be pulled: ${failure.trim().split('\n').at(-1)}`,
    {
      hint: `check its name, and that "${client} pull ${image}" works on the machine`,
    },
  )
}
