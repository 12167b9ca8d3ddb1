/**
 * A starter takes the place of a program's bundle, and runs it with the caches that shorten its start
 * (docs/decisions/050-start-up-caches.md).
 */
import { createHash } from 'node:crypto'
import { programHeader } from '../../config/program-header.ts'
import type { NodeRuntime } from './node-runtime.ts'

/** The commands and their aliases. They start from the snapshot. */
const commands = /^(fleetctl|kvctl|etcdctl|cactl|etcd-ca|cloudinit|coreos-cloudinit)$/

/** These daemons and their threads run as root. They get no snapshot, because Node keeps it in memory. */
const daemons = /^(flanneld|fleetd(?!-supervisor|-udp)[\w-]*)$/

/** By then a daemon has run the functions that its start needs, and has not yet released their memory. */
const saveAfterMs = 8000

/** A daemon's first start runs other functions than a restart, and on a slow machine it is not over when it is saved. */
const daemonStartsMax = 3

export type StarterParts = {
  /** The installed path of Node. */
  readonly node: string
  /** The installed path of its start-up snapshot, if it needs one. */
  readonly snapshot: string | undefined
  /** The text of files/load-cached.cjs. */
  readonly loader: string
}

/** The name under which a starter loads its bundle. */
export const bundleBehindStarter = (program: string): string => `main-${program}.cjs`

/**
 * The text of a program's starter; `undefined` if the bundle runs by itself.
 *
 * @param program the name of a bundle, without `.cjs`
 */
export function starterOf(program: string, { node, snapshot, loader }: StarterParts): string | undefined {
  const isCommand = commands.test(program)
  if (!isCommand && !daemons.test(program)) return undefined
  // A daemon that ends early, as with --version or a bad configuration, would save a cache that lacks most of its start.
  const options = JSON.stringify({ saveAfterMs, savesAtExit: isCommand, startsMax: isCommand ? 1 : daemonStartsMax })
  const header = programHeader(node, program, isCommand ? snapshot : undefined)
  return `${header}${loader}loadCached('./${bundleBehindStarter(program)}', ${options});\n`
}

/**
 * Where the snapshot of this Node is kept; `undefined` if it has one built in. The name has a hash of Node's files,
 * because Node does not start from the snapshot of another build.
 */
export function snapshotPathOf({ files, hasSnapshot }: Pick<NodeRuntime, 'files' | 'hasSnapshot'>): string | undefined {
  if (hasSnapshot) return undefined
  const hash = createHash('sha256')
  for (const content of files.values()) hash.update(content)
  return `/usr/lib/cluster/snapshot/${hash.digest('hex').slice(0, 16)}.blob`
}

/** Fills in the paths of files/make-snapshot. */
export const renderSnapshotScript = (template: string, node: string, snapshot: string): string =>
  template.replace('@NODE@', node).replace('@SNAPSHOT@', snapshot)
