/** Finds the lines of a unit that keep data on its machine. Such a unit starts on an empty disk if it moves. */
import { simplifyPath } from '../names/path-text.ts'
import type { UnitOption } from '../syntax/unit-option.ts'
import { quotedWordSyntax, wordsUntilError } from '../syntax/words.ts'
import { findContainerRunCommands } from '../values/container-run.ts'
import { serviceValues } from './read-options.ts'

/** A place on the machine in which a unit keeps data. */
export type LocalData = {
  /** The line that declares it; the same object that was passed in. */
  readonly option: UnitOption
  /** For messages: `StateDirectory=shop`, `volume dbdata`, `/srv/db`. */
  readonly text: string
  /** The path or the name of the volume, if the data is mounted. */
  readonly source?: string
  /** The container client that mounts it, as written: `/usr/bin/podman`. */
  readonly client?: string
}

/**
 * The unit's `StateDirectory=`, named volumes, and writable mounts of paths that survive a reboot. Each comes once. The
 * volumes of `podman kube play` are not in the unit, so it counts as data unless the unit says `X-KubeVolumes=none`.
 */
export function findLocalData(options: readonly UnitOption[]): readonly LocalData[] {
  const found = Object.entries(dataByKey).flatMap(([key, dataOf]) =>
    serviceValues(options, key).flatMap(({ option, value }) => dataOf(value).map((data) => ({ option, ...data }))),
  )
  const seen = new Set<string>()
  return [...found, ...kubeData(options)].filter(({ text }) => !seen.has(text) && seen.add(text))
}

function kubeData(options: readonly UnitOption[]): readonly LocalData[] {
  const plays = ['ExecStart', 'ExecStartPre']
    .flatMap((key) => serviceValues(options, key))
    .filter(({ value }) => value.includes('podman') && /\s(?:kube\s+play|play\s+kube)\s/.test(value))
  if (plays.length === 0 || serviceValues(options, 'X-KubeVolumes').at(-1)?.value === 'none') return []
  return plays.map(({ option }) => ({ option, text: 'volumes of its Kubernetes YAML' }))
}

type Place = Omit<LocalData, 'option'>

const dataByKey: Readonly<Record<string, (value: string) => readonly Place[]>> = {
  StateDirectory: (value) => [{ text: `StateDirectory=${value}` }],
  BindPaths: (value) => pathsOf(value).flatMap((bind) => mountedData(bind.split(':')[0])),
  // Sandboxed units list their logs and caches here too.
  ReadWritePaths: (value) =>
    pathsOf(value).flatMap((path) => (/^(?:%[LC]|\/var\/(?:log|cache))(?:\/|$)/.test(path) ? [] : mountedData(path))),
  ExecStart: containerData,
  // `docker create` and `podman pod create` stand here, followed by a `start` in ExecStart=.
  ExecStartPre: containerData,
}

const pathsOf = (value: string): readonly string[] =>
  wordsUntilError(value, quotedWordSyntax).words.map((word) => word.replace(/^[-+]+/, ''))

function containerData(command: string): readonly Place[] {
  return findContainerRunCommands(command, ['run', 'create']).flatMap(({ client, options, image }) =>
    // After an unknown flag without a value, the value of `-v` is taken for the image.
    [...options, image].flatMap((word, at, words) => {
      const [, flag, attached] = /^(--volume(?==|$)|--mount(?==|$)|-[dit]*v)=?(.*)$/s.exec(word) ?? []
      if (flag === undefined) return []
      const spec = attached || (words[at + 1] ?? '')
      const source = flag === '--mount' ? writableMountSource(spec) : writableVolumeSource(spec)
      return mountedData(source).map((data) => ({ ...data, client }))
    }),
  )
}

/** Parses `SOURCE:TARGET[:OPTIONS]`. podman's option `O` is an overlay, whose changes end with the container. */
function writableVolumeSource(spec: string): string | undefined {
  const [source, target, modes = ''] = spec.split(':')
  return target === undefined || /(?:^|,)(?:ro|O)(?:,|$)/.test(modes) ? undefined : source
}

function writableMountSource(spec: string): string | undefined {
  const hasNoData = /(?:^|,)(?:(?:ro|readonly)(?:=(?:true|1))?|rw=false|type=(?:tmpfs|ramfs|image|artifact))(?:,|$)/i
  return hasNoData.test(spec) ? undefined : /(?:^|,)"?(?:source|src)=([^,"]*)/.exec(spec)?.[1]
}

/** Directories that a reboot empties, and the files that `apply` ships. */
const volatile =
  /^(?:%[tTd]|\$\{?(?:RUNTIME_DIRECTORY|CREDENTIALS_DIRECTORY|XDG_RUNTIME_DIR|FLEET_FILES|FLEET_SECRETS)\}?|\/+(?:var\/run|var\/lock|run|dev|proc|sys|tmp|var\/lib\/fleet\/files\/[0-9a-f]{64}))(?:\/|$)/

/** Sockets, and files of the operating system. Containers often mount them without `:ro`, and each machine has its own. */
const systemPaths = [
  /\.sock(?:et)?$/,
  /^(?:\/|\/etc|\/usr|\/var|\/var\/lib|\/var\/log|\/var\/lib\/(?:docker|containers(?:\/storage)?)(?:\/volumes|\/containers)?)$/,
  /^\/etc\/(?:localtime|timezone|TZ|machine-id|hosts|hostname|resolv\.conf|nsswitch\.conf|passwd|group|shadow|os-release|ssl|pki)$/,
  /^\/(?:boot|s?bin|lib(?:64)?|usr\/(?:s?bin|lib(?:64)?|src|share\/(?:zoneinfo|fonts))|var\/(?:log\/journal|lib\/dbus))(?:\/|$)/,
  /^\/(?:etc\/(?:ssl\/(?:certs|cert\.pem)|pki\/(?:ca-trust|tls\/certs))|(?:etc|usr(?:\/local)?\/share)\/ca-certificates)(?:\/|$)/,
]

/** Whether a volume or path can hold an application's data. */
export const canHoldData = (source: string): boolean =>
  source.includes('/../') ||
  !(source === '' || volatile.test(source) || systemPaths.some((pattern) => pattern.test(simplifyPath(source))))

function mountedData(source = ''): readonly Place[] {
  if (!canHoldData(source)) return []
  return [{ source, text: /^(?:\w|%[nNpi])[^/]*$/.test(source) ? `volume ${source}` : source }]
}
