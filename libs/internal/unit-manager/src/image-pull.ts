/**
 * Adds an `ExecStartPre=` that pulls a unit's container image. `docker run` would pull a missing image itself, but the
 * unit would be reported as active during the download, or hit its start timeout.
 */

import type { UnitOption } from '@cluster/unit-file/internal'
import {
  type ContainerRunCommand,
  escapeVariables,
  findContainerRunCommands,
  shippedImageDirectory,
  withoutSecretLauncher,
} from '@cluster/unit-file/internal'
import { scriptPrograms } from './confinement.ts'

/** Whether a command line fetches an image. */
export const isImagePullCommand = (command: string): boolean =>
  /\b(?:docker|podman|nerdctl) +(?:image +)?pull /.test(command)

/** Whether a plain `pull IMAGE` fetches the same image that this `run` command would fetch. */
export function canPrePull({ image, options }: ContainerRunCommand): boolean {
  const decides =
    /^\$[^{]|^--(?:pull|platform|arch|os|variant|authfile|creds|cert-dir|tls-verify|decryption-key|rootfs)\b/
  // In `run --unknown a b`, the image is `a` or `b`, depending on whether the option takes a value. Do not guess.
  const unknown = /^--(?!(?:name|env|env-file|publish|volume|link|net|network|label|hostname|restart|rm)$)[^=]*$/
  const isSure = image.includes('/') || !unknown.test(options.at(-2) ?? '')
  return isSure && /^\w[\w./:@%${}-]*$/.test(image) && !options.some((word) => decides.test(word))
}

/** One hour, because an image may be several gigabytes. */
const pullTimeoutSeconds = 3600

/** The `[Service]` lines that pull the image. Empty if the unit does so itself or `ExecStart=` is not a plain `run`. */
export function imagePullUnitLines(options: readonly UnitOption[]): readonly string[] {
  const values = (key: RegExp): readonly string[] =>
    options.flatMap(({ section, name, value }) => (section === 'Service' && key.test(name) ? [value] : []))
  const [start = '', ...others] = values(/^ExecStart$/).map(withoutSecretLauncher)
  const [run] = /^[\w/][\w./-]* +run\s/.test(start) ? findContainerRunCommands(start.replaceAll('\\\n', ' ')) : []
  if (run === undefined || !start.startsWith(run.client) || others.length > 0 || !canPrePull(run)) return []
  // `apply` has given the unit a command that loads such an image.
  if (shippedImageDirectory(run.image) !== undefined) return []
  const canAskForTime = values(/^NotifyAccess$/).at(-1) === 'all'
  const limit = values(/^Timeout(?:Start)?Sec$/).at(-1)
  const isLimited = !canAskForTime && !['0', 'infinity', undefined].includes(limit)
  if (isLimited || values(/^ExecStartPre$/).some(isImagePullCommand)) return []
  const { setPath, client } = scriptPrograms(options, run.client)
  const script = [
    // If the client is missing, succeed here, so that the failure is reported for the unit's own `ExecStart=`.
    `command -v ${client} >/dev/null && ! ${client} image inspect "$1" >/dev/null 2>&1 || exit 0`,
    ...(canAskForTime ? [`systemd-notify EXTEND_TIMEOUT_USEC=${pullTimeoutSeconds * 1e6}`] : []),
    // Retry connection errors: the network or DNS may not be up yet.
    `for pause in 0 1 2 4; do sleep $pause; said=$(${client} pull -q "$1" 2>&1) && exit`,
    'case $said in *"dial tcp"*) ;; *) break; esac; done',
    'echo "$said"; exit 1',
  ].join('; ')
  const hasTime = canAskForTime || limit !== undefined || values(/^Type$/).at(-1) === 'oneshot'
  return [
    ...(hasTime ? [] : [`TimeoutStartSec=${pullTimeoutSeconds}`]),
    `ExecStartPre=/bin/sh -c '${setPath}${escapeVariables(script)}' sh ${run.image}`,
  ]
}
