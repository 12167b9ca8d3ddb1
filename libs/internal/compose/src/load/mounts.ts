/** The items of a service's `volumes`, in the short and the long syntax. */
import type { Place } from '../problem.ts'
import {
  boolean,
  either,
  expected,
  fields,
  mapped,
  matching,
  noEffect,
  oneOf,
  parsed,
  type Reader,
  size,
  text,
} from './readers.ts'

export type Mount = {
  readonly at: Place
  readonly type: 'bind' | 'volume' | 'tmpfs'
  /** A path, or a key of the top-level `volumes`. Empty for an anonymous volume and a tmpfs. */
  readonly source: string
  readonly target: string
  readonly isReadOnly: boolean
  /** Further options, as podman spells them: `z`, `rshared`, `nocopy`, `size=…`. */
  readonly options: readonly string[]
  /** Whether a missing source of a bind mount is created. */
  readonly createsSource: boolean
}

const propagations = ['shared', 'rshared', 'slave', 'rslave', 'private', 'rprivate'] as const
const shortOptions: readonly string[] = ['z', 'Z', 'nocopy', ...propagations]
/** The last three matter only on Docker Desktop. */
const modes: readonly string[] = ['ro', 'rw', 'cached', 'delegated', 'consistent']

/** Docker resolves a relative target from the root, and podman refuses it. */
const cleanTarget = (path: string): string =>
  `/${path
    .split('/')
    .filter((part) => part !== '' && part !== '.')
    .join('/')}`

const shortMount = parsed(
  '[SOURCE:]TARGET[:OPTIONS], with options such as ro or z',
  ({ text, at }): Mount | undefined => {
    const parts = text.split(':')
    const [source = '', target = '', written] = parts.length === 1 ? ['', text] : parts
    const options = written?.split(',') ?? []
    if (parts.length > 3 || parts.includes('')) return undefined
    if (!options.every((option) => shortOptions.includes(option) || modes.includes(option))) return undefined
    return {
      at,
      type: /^[./~]/.test(source) ? 'bind' : 'volume',
      source,
      target: cleanTarget(target),
      isReadOnly: options.findLast((option) => option === 'ro' || option === 'rw') === 'ro',
      options: options.filter((option) => shortOptions.includes(option)),
      createsSource: true,
    }
  },
)

const longMount = fields({
  type: oneOf('bind', 'volume', 'tmpfs'),
  source: text,
  target: text,
  read_only: boolean,
  consistency: noEffect,
  bind: fields({ propagation: oneOf(...propagations), selinux: oneOf('z', 'Z'), create_host_path: boolean }),
  volume: fields({ nocopy: boolean, subpath: text }),
  tmpfs: fields({ size, mode: matching(/^(?:0o?[0-7]{1,4}|\d{1,4})$/, 'a mode, such as 01777') }),
})

export const mount: Reader<Mount> = either(
  shortMount,
  mapped(longMount, ({ at, type, source, target, read_only, bind, volume, tmpfs }, context, node) => {
    if (type === undefined || !target?.text || (type.value === 'bind' && !source?.text))
      return expected(node, 'type, target and, for a bind mount, source', context)
    const options = [
      bind?.propagation?.value,
      bind?.selinux?.value,
      volume?.nocopy?.value && 'nocopy',
      volume?.subpath && `subpath=${volume.subpath.text}`,
      tmpfs?.size && `size=${tmpfs.size.value}`,
      tmpfs?.mode && `mode=${Number(tmpfs.mode.text.replace(/^0(?=\d)/, '0o')).toString(8)}`,
    ]
    return {
      at,
      type: type.value,
      source: source?.text ?? '',
      target: cleanTarget(target.text),
      isReadOnly: read_only?.value === true,
      options: options.filter((option) => typeof option === 'string'),
      createsSource: bind?.create_host_path?.value !== false,
    }
  }),
)
