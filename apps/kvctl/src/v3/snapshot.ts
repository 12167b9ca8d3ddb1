/** `snapshot save`, `status` and `restore`. A snapshot holds the keys of both APIs. */

import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { open, readdir, readFile, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { booleanFlag, type FlagValues, integerFlag, listFlag, stringFlag } from '@cluster/cli'
import {
  decodeSnapshotFile,
  defaultMember,
  dumpVersionMax,
  findInitialClusterProblem,
  findUrlProblem,
  parseInitialCluster,
  peerUrlsByMember,
  type RestoredMember,
  restoreStoreDirectory,
} from '@cluster/kv-server/internal/restore'
import { isClusterError } from '@cluster/prelude'
import { createDataDirectory } from '../create-data-directory.ts'
import { defineGroup } from '../define-command.ts'
import { describeFileError } from '../file-errors.ts'
import { defineV3Command, failure, operands, v3Exit } from './command.ts'
import { connect, endpointsOf } from './connection.ts'
import { Struct } from './go-json.ts'
import { print, printLines, renderSize } from './output.ts'

const digestBytes = 32

const save = defineV3Command({
  usage: 'FILE',
  description: 'FILE appears only when it is complete and verified. Only its owner can read it.',
  async run(context, { args }) {
    const [path] = operands(args, 1, 'snapshot save expects one argument')
    const endpoints = endpointsOf(context)
    if (endpoints.length > 1)
      throw failure(
        `snapshot must be requested to one selected node, not multiple [${endpoints.join(' ')}]`,
        v3Exit.canceled,
      )
    await using api = await connect(context)
    const stream = await api.snapshot()
    stream.send({})
    stream.end()
    const partial = `${path}.part`
    try {
      await writeVerified(partial, stream)
      await rename(partial, path)
      const parent = await open(dirname(path), 'r')
      await parent.sync().finally(() => parent.close())
    } catch (error) {
      await rm(partial, { force: true }).catch(() => undefined)
      throw isClusterError(error) ? error : failure(describeFileError('write', path, error), v3Exit.canceled)
    }
    printLines(context, [`Snapshot saved at ${path}`])
  },
})

/** The last message of the stream is the SHA-256 of all others. */
async function writeVerified(path: string, stream: AsyncIterable<{ readonly blob: Uint8Array }>): Promise<void> {
  await rm(path, { force: true })
  const file = await open(path, 'wx', 0o600)
  try {
    const hash = createHash('sha256')
    let last: Uint8Array = Buffer.of()
    for await (const { blob } of stream) {
      hash.update(last)
      last = blob
      await file.appendFile(blob)
    }
    if (!hash.digest().equals(last))
      throw failure('the snapshot does not match its checksum', v3Exit.canceled, 'save it again')
    await file.sync()
  } finally {
    await file.close()
  }
}

const read = (path: string, verb: 'stat' | 'open'): Promise<Buffer> =>
  readFile(path).catch((error: unknown) => {
    throw failure(describeFileError(verb, path, error))
  })

const status = defineV3Command({
  usage: 'FILE',
  description: 'Verifies the checksum, and prints the hash, the revision, the number of v3 keys and the size.',
  async run(context, { args }) {
    const file = await read(operands(args, 1, 'snapshot status requires exactly one argument')[0], 'stat')
    const { revision, keys } = decodeSnapshotFile(file)
    const hash = file.readUInt32BE(file.length - digestBytes)
    print(context, {
      json: new Struct({ hash, revision, totalKey: keys, totalSize: file.length }),
      table: [
        ['HASH', 'REVISION', 'TOTAL KEYS', 'TOTAL SIZE'],
        [hash.toString(16), String(revision), String(keys), renderSize(file.length)],
      ],
      fields: Object.entries({ Hash: hash, Revision: revision, Keys: keys, Size: file.length }),
    })
  },
})

const restoreFlags = {
  dataDir: stringFlag({ placeholder: 'DIR', help: 'The new data directory (default: NAME.etcd)' }),
  name: stringFlag({ placeholder: 'NAME', default: 'default', help: 'The name of the member' }),
  initialCluster: stringFlag({ placeholder: 'NAME=URL,...', help: 'All members, with their peer URLs' }),
  initialAdvertisePeerUrls: listFlag({
    placeholder: 'URL,...',
    help: 'The peer URLs of this member (default: as in --initial-cluster)',
  }),
  initialClusterToken: stringFlag({
    placeholder: 'TEXT',
    default: defaultMember.clusterToken,
    help: 'Distinguishes clusters with the same URLs',
  }),
  bumpRevision: integerFlag({
    min: 0,
    max: 2 ** 48,
    help: 'Add N to the revision, so that clients with a cache read all keys again; needs --mark-compacted',
  }),
  markCompacted: booleanFlag({ help: 'Compact the history before the new revision; needs --bump-revision' }),
}

/** The member that the flags describe. Undefined if they name no URL: kvd then takes its own at its first start. */
function parseMember(flags: FlagValues<typeof restoreFlags>): Omit<RestoredMember, 'snapshotId'> | undefined {
  const { name, initialCluster, initialAdvertisePeerUrls: advertised, initialClusterToken: clusterToken } = flags
  if (initialCluster === '' && advertised.length === 0) return undefined
  const peers =
    initialCluster === '' ? advertised.map((url) => [name, url] as const) : parseInitialCluster(initialCluster)
  const listed = peers.filter(([member]) => member === name).map(([, url]) => url)
  const peerUrls = (advertised.length > 0 ? advertised : listed).toSorted()
  const problem = findInitialClusterProblem(peers, name, peerUrls) ?? findUrlProblem(peers.map(([, url]) => url))
  if (problem !== undefined) throw failure(problem)
  return { peerUrls, clusterToken, founders: peerUrlsByMember(peers) }
}

const restore = defineV3Command({
  usage: 'FILE --data-dir DIR',
  description: [
    'Writes the data directory of one member of a new cluster. For several members, restore the same FILE on each,',
    'with the same --initial-cluster. Without that flag, the cluster has one member.',
  ].join('\n'),
  flags: restoreFlags,
  async run({ clock, io }, { flags, args }) {
    const [path] = operands(args, 1, 'snapshot restore requires exactly one argument')
    const { bumpRevision, markCompacted } = flags
    if (markCompacted !== bumpRevision > 0)
      throw failure('--bump-revision and --mark-compacted must be given together', v3Exit.badArguments)
    const member = parseMember(flags)
    const directory = flags.dataDir || `${flags.name}.etcd`
    if (existsSync(directory) && (await readdir(directory).catch(() => [''])).length > 0)
      throw failure(`data-dir ${JSON.stringify(directory)} exists`)
    const file = await read(path, 'open')
    const snapshot = decodeSnapshotFile(file)
    // Members that bump by different numbers have different states, so they must not share a cluster ID.
    const snapshotId = (file.readBigUInt64BE(file.length - 8) ^ BigInt(bumpRevision)).toString(16)
    if (snapshot.version > dumpVersionMax)
      throw failure(`${path} was saved by a newer kvd`, undefined, 'restore it with the kvctl of that version')
    await createDataDirectory(directory, (aside) =>
      restoreStoreDirectory(aside, snapshot, clock.nowMs(), {
        member: member && { ...member, snapshotId },
        bumpRevision,
      }),
    )
    const bumped = markCompacted ? ` as revision ${snapshot.revision + bumpRevision}` : ''
    io.stderr.write(
      `Restored revision ${snapshot.revision}${bumped} in ${directory}. Start kvd with this --data-dir.\n`,
    )
  },
})

export const snapshot = defineGroup([
  { name: 'save', summary: 'Write the content of the store to a file', ...save },
  { name: 'status', summary: 'Verify a snapshot, and print its size', ...status },
  { name: 'restore', summary: 'Make a data directory from a snapshot', ...restore },
])
