/**
 * `docker run` fetches a missing image by itself, but its unit counts as active meanwhile, or runs into the time limit of
 * its start. So the unit gets a command on its machine that fetches the image first.
 */
import { type ContainerRun, containerRuns, type UnitOption } from '@cluster/unit-file'

/** Whether a command line fetches an image. */
export const pullsImage = (command: string): boolean => /\b(?:docker|podman|nerdctl) +(?:image +)?pull /.test(command)

/** Whether `pull IMAGE` does just what this `run` would do. */
export function canPrePull({ image, options }: ContainerRun): boolean {
  const decides =
    /^\$[^{]|^--(?:pull|platform|arch|os|variant|authfile|creds|cert-dir|tls-verify|decryption-key|rootfs)\b/
  // An option that is not known here may have no value: then the word behind it is the image.
  const unknown = /^--(?!(?:name|env|env-file|publish|volume|link|net|network|label|hostname|restart|rm)$)[^=]*$/
  const isSure = image.includes('/') || !unknown.test(options.at(-2) ?? '')
  return isSure && /^\w[\w./:@%${}-]*$/.test(image) && !options.some((word) => decides.test(word))
}

/** An image may have gigabytes. */
const pullTimeoutSeconds = 3600

/** Lines for [Service]; none for a unit that pulls by itself, or whose command is not a plain `run`. */
export function prePullLines(options: readonly UnitOption[]): readonly string[] {
  const values = (key: RegExp): readonly string[] =>
    options.flatMap(({ section, name, value }) => (section === 'Service' && key.test(name) ? [value] : []))
  const [start = '', ...others] = values(/^ExecStart$/)
  const [run] = /^[\w/][\w./-]* +run\s/.test(start) ? containerRuns(start.replaceAll('\\\n', ' ')) : []
  if (run === undefined || !start.startsWith(run.client) || others.length > 0 || !canPrePull(run)) return []
  const canAskForTime = values(/^NotifyAccess$/).at(-1) === 'all'
  const limit = values(/^Timeout(?:Start)?Sec$/).at(-1)
  const isLimited = !canAskForTime && !['0', 'infinity', undefined].includes(limit)
  if (isLimited || values(/^ExecStartPre$/).some(pullsImage)) return []
  const { client, image } = run
  const script = [
    // A missing client is reported for the unit's own line.
    `command -v ${client} >/dev/null && ! ${client} image inspect "$1" >/dev/null 2>&1 || exit 0`,
    ...(canAskForTime ? [`systemd-notify EXTEND_TIMEOUT_USEC=${pullTimeoutSeconds * 1e6}`] : []),
    // The network, or its names, may be late.
    `for pause in 0 1 2 4; do sleep $pause; said=$(${client} pull -q "$1" 2>&1) && exit`,
    'case $said in *"dial tcp"*) ;; *) break; esac; done',
    'echo "$said"; exit 1',
  ].join('; ')
  const hasTime = canAskForTime || limit !== undefined || values(/^Type$/).at(-1) === 'oneshot'
  return [
    ...(hasTime ? [] : [`TimeoutStartSec=${pullTimeoutSeconds}`]),
    `ExecStartPre=/bin/sh -c '${script.replaceAll('$', '$$$$')}' sh ${image}`,
  ]
}
