/** A repository in memory that saves and restores real files. The contract in libs/internal/backup/test keeps it true to restic. */
import { createHash } from 'node:crypto'
import {
  chmodSync,
  lchownSync,
  linkSync,
  lstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import type { Repository, RepositoryCall, SaveRequest, StoredSnapshot } from '@cluster/backup'
import { classifyResticError, DataFailureError, damaged, openDirectory } from '@cluster/backup'
import { isPathWithin } from '@cluster/prelude'

/** One entry of a snapshot. `content` is the text of a file, or the target of a link. Equal `inode`s are hard links. */
export type FakeNode = {
  readonly type: 'dir' | 'file' | 'symlink'
  readonly content?: string
  readonly mode?: number
  readonly uid?: number
  readonly gid?: number
  readonly inode?: number
}

/** `nodes` are by their paths in the snapshot, parents first. A test may change them, as a holder of the password can. */
export type FakeSnapshot = StoredSnapshot & { readonly nodes: Map<string, FakeNode> }

/** What restic prints on each bad day. */
const errorLines = {
  'no-repository': 'Fatal: unable to open config file: stat /repository/config: no such file or directory',
  'wrong-password': 'Fatal: wrong password or no key found',
  unreachable: 'Fatal: unable to open config file: Head "https://s3/config": dial tcp: connection refused',
  'repository-full': 'Save(<data/1>) returned error, retrying after 1s: write /repository: no space left on device',
  locked: 'unable to create lock in backend: repository is already locked exclusively by PID 7 on node9',
}

export function createFakeRepository() {
  const state = {
    exists: false,
    address: 's3:https://s3.example.org/backups',
    isDamaged: false,
    snapshots: [] as FakeSnapshot[],
    /** A full or locked repository can still be read. */
    fault: undefined as Exclude<keyof typeof errorLines, 'no-repository'> | undefined,
    /** Paths in a snapshot whose files a pass cannot read. */
    unreadable: [] as string[],
    /** The operations so far. */
    calls: [] as (keyof Repository)[],
    /** Runs at the start of each operation: to let time pass, to change files, or to throw. */
    before: undefined as ((operation: keyof Repository, call: RepositoryCall) => unknown) | undefined,
  }
  let count = 0

  async function open(operation: keyof Repository, call: RepositoryCall): Promise<void> {
    state.calls.push(operation)
    await state.before?.(operation, call)
    call.signal.throwIfAborted()
    const writes = operation === 'save' || operation === 'forget'
    const isHarmless = !writes && (state.fault === 'locked' || state.fault === 'repository-full')
    const fault =
      (isHarmless ? undefined : state.fault) ?? (state.exists || operation === 'create' ? undefined : 'no-repository')
    if (fault !== undefined) throw new DataFailureError(classifyResticError([errorLines[fault]], call))
  }

  function nodesOf(call: RepositoryCall, id: string, path: string) {
    const snapshot = state.snapshots.find((each) => each.id === id)
    if (snapshot === undefined) throw new DataFailureError(classifyResticError(['Fatal: no matching ID found'], call))
    return [...snapshot.nodes].filter(([each]) => isPathWithin(each, path))
  }

  const port: Repository = {
    async create(call) {
      await open('create', call)
      if (state.exists) throw new DataFailureError(classifyResticError(['Fatal: config file already exists'], call))
      state.exists = true
    },
    async list(call) {
      await open('list', call)
      return state.snapshots
        .filter(({ hostname }) => hostname === call.set.application)
        .map(({ nodes: _, ...rest }) => rest)
    },
    async save(call, request) {
      const time = new Date(call.clock.nowMs()).toISOString()
      await open('save', call)
      // A pass takes time, so no two snapshots of a run are equally old.
      await call.clock.sleep(1)
      const nodes = readNodes(request)
      const paths = state.unreadable.filter((path) => nodes.delete(path))
      const id = createHash('sha256').update(String(++count)).digest('hex')
      const stored = { id, time, hostname: call.set.application, tags: [...request.tags], nodes }
      state.snapshots.push({ ...stored, paths: request.sources.map(({ to }) => to) })
      return { id, bytes: sizeOf([...nodes]).bytes, ...(paths.length > 0 && { unread: { paths, isAll: true } }) }
    },
    async measure(call, id, paths) {
      if (paths.length > 0) await open('measure', call)
      return new Map(paths.map((path) => [path, sizeOf(nodesOf(call, id, path))]))
    },
    async restore(call, id, path, target) {
      await open('restore', call)
      writeNodes(nodesOf(call, id, path), target)
    },
    async check(call) {
      await open('check', call)
      if (state.isDamaged) throw damaged(call, 'restic check has found errors: pack 1a2b3c4d: does not exist')
    },
    async listMetadata(call) {
      await open('listMetadata', call)
      return state.snapshots.map(({ id }) => id)
    },
    address: () => state.address,
    async forget(call, ids) {
      await open('forget', call)
      state.snapshots = state.snapshots.filter(({ id }) => !ids.includes(id))
    },
  }
  return Object.assign(state, { port })
}

const sizeOf = (nodes: readonly (readonly [string, FakeNode])[]) => ({
  bytes: nodes.reduce((sum, [, { type, content = '' }]) => sum + (type === 'file' ? content.length : 0), 0),
  files: nodes.filter(([, { type }]) => type !== 'dir').length,
  entries: nodes.length,
})

function toRegExp(pattern: string): RegExp {
  const translate = (token: string): string => (token === '*' ? '[^/]*' : token.slice(-1).replace(/\W/, '\\$&'))
  return new RegExp(`^${pattern.replace(/\\?./gs, translate)}$`)
}

function readNodes({ sources, excludes }: SaveRequest): Map<string, FakeNode> {
  const [nodes, patterns] = [new Map<string, FakeNode>(), excludes.map(toRegExp)]
  function read(from: string, to: string): void {
    if (patterns.some((pattern) => pattern.test(to))) return
    const found = lstatSync(from)
    const common = { mode: found.mode & 0o7777, uid: found.uid, gid: found.gid }
    if (found.isSymbolicLink()) nodes.set(to, { ...common, type: 'symlink', content: readlinkSync(from) })
    if (found.isFile())
      nodes.set(to, { ...common, type: 'file', content: readFileSync(from, 'latin1'), inode: found.ino })
    if (!found.isDirectory()) return
    nodes.set(to, { ...common, type: 'dir' })
    for (const name of readdirSync(from)) read(`${from}/${name}`, `${to}/${name}`)
  }
  for (const { from, to } of sources) from === undefined ? nodes.set(to, { type: 'dir' }) : read(realpathSync(from), to)
  return nodes
}

function writeNodes(nodes: readonly (readonly [string, FakeNode])[], target: string): void {
  const inodes = new Map<number | undefined, string>()
  for (const [name, { type, content = '', mode, uid, gid, inode }] of nodes) {
    const path = join(realpathSync(target), name)
    const twin = inode === undefined ? undefined : inodes.get(inode)
    // Like restic in its mount, the fake fails at a link on the way.
    openDirectory(type === 'dir' ? path : dirname(path), 0o755)[Symbol.dispose]()
    if (type === 'symlink') symlinkSync(content, path)
    if (type === 'file') twin === undefined ? writeFileSync(path, content, 'latin1') : linkSync(twin, path)
    inodes.set(inode, path)
    if (process.getuid?.() === 0) lchownSync(path, uid ?? 0, gid ?? 0)
    if (type !== 'symlink' && mode !== undefined) chmodSync(path, mode)
  }
}
