/** Recognizes `docker run` and the equivalents of other container clients in a unit's commands. */
import { hexEscapeBytes, relaxedEscapeWordSyntax, wordsUntilError } from '../syntax/words.ts'

/** A container that a command starts. */
export type ContainerRunCommand = {
  /** The client program as written: `/usr/bin/docker`. */
  readonly client: string
  /** The client has options of its own, as in `docker --host X run`. */
  readonly hasGlobalOptions: boolean
  /** The options ahead of the image, with their values. */
  readonly options: readonly string[]
  /** The image as written; empty if it is missing. */
  readonly image: string
  /** The words after the image. In a script, they include the commands that follow. */
  readonly args: readonly string[]
  /** A shell runs the command, and splits the value of any variable into words. */
  readonly isInScript: boolean
}

export const isContainerClient = (program: string): boolean => /^(?:\S*\/)?(?:docker|podman|nerdctl)$/.test(program)

/** A cheap test before a parse: whether a unit file or a command may run a container. */
export const mayRunContainers = (source: string): boolean => /docker|podman|nerdctl/.test(source)

/** Marks the names of clients in a quoted word as data, with a C escape for the last letter. No container is found there. */
export const markClientsAsData = (quoted: string): string =>
  quoted.replace(/(?:(?<=docke)r|(?<=podma)n|(?<=nerdct)l)(?=$|[\s\\"])/g, hexEscapeBytes)

const clientAsData = /docke\\x72|podma\\x6e|nerdct\\x6c/g

const flagsWithoutValue =
  /^--?(?:rm|detach|interactive|tty|init|privileged|read-only|no-healthcheck|sig-proxy|replace|quiet|oom-kill-disable|publish-all|tls-verify|rmi|rootfs|env-host|http-proxy|no-hosts|no-hostname|passwd|read-only-tmpfs|unsetenv-all|disable-content-trust|use-api-socket)$|^-[ditPq]+$/

/** Counts the options and option values at the start of the arguments of `docker run`. The image follows them. */
export function countArgsBeforeImage(words: readonly string[]): number {
  let count = 0
  for (let word = words[0]; word?.startsWith('-'); word = words[count]) {
    // "-p80:80" includes its value, but "-name" does not: it is early docker's spelling of "--name".
    const hasValueInside = word.includes('=') || /^-[a-z](?![a-z-]+$)./.test(word)
    count += hasValueInside || flagsWithoutValue.test(word) ? 1 : 2
  }
  return Math.min(count, words.length)
}

/**
 * The containers that an `Exec…=` value starts, including those in a shell script.
 *
 * @param verbs the subcommands to look for; `create` also finds `podman pod create`
 */
export function findContainerRunCommands(
  value: string,
  verbs: readonly string[] = ['run'],
): readonly ContainerRunCommand[] {
  // Every fleetd asks this for every unit, and most have no container.
  if (!mayRunContainers(value)) return []
  const { words } = wordsUntilError(value, relaxedEscapeWordSyntax)
  const withoutData = value.replace(clientAsData, 'data')
  const unmarked = withoutData === value ? words : wordsUntilError(withoutData, relaxedEscapeWordSyntax).words
  return words.flatMap((word, index): readonly ContainerRunCommand[] => {
    if (word !== unmarked[index]) return []
    if (/\s/.test(word))
      return word === value ? [] : findContainerRunCommands(word, verbs).map((run) => ({ ...run, isInScript: true }))
    const client = word.replace(/^[-@:+!]*/, '')
    if (!isContainerClient(client)) return []
    const more = words.slice(index + 1)
    const run = more.findIndex((part) => verbs.includes(part))
    // Only global options, "container", "image" and "pod" may precede "run", as in "docker --host X container run".
    const isRun = more.slice(0, Math.max(run, 0)).every((part, at, all) => {
      return part.startsWith('-') || /^(?:container|image|pod)$/.test(part) || all[at - 1]?.startsWith('-') === true
    })
    if (run === -1 || !isRun) return []
    const rest = more.slice(run + 1)
    const count = countArgsBeforeImage(rest)
    const hasGlobalOptions = more[0]?.startsWith('-') === true
    const [image = '', ...args] = rest.slice(count)
    return [{ client, hasGlobalOptions, options: rest.slice(0, count), image, args, isInScript: false }]
  })
}

/** The last value of a `run` option: `--name web` or `--name=web`, with one hyphen or two. */
export function containerRunOptionValue({ options }: ContainerRunCommand, name: string): string | undefined {
  const at = options.findLastIndex((word) => word.replace(/^--?/, '').split('=')[0] === name)
  const word = options[at] ?? ''
  return at === -1 ? undefined : word.includes('=') ? word.slice(word.indexOf('=') + 1) : options[at + 1]
}
