/** The machine's own disk: the same log on it, and the lock with real processes. */
// The numbers in names of tests are those of docs/rules/raft.md.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import {
  closeSync,
  constants,
  cpSync,
  fstatSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { createNodeDisk, type Disk, openLog, openSnapshots } from '@cluster/wal'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { contentOf, entries, entry, identity, textOf } from './history.ts'

const code = (value: string) => expect.objectContaining({ code: value })
const segmentSizeBytes = 65_536

let root = ''
let directory = ''
let program: string | undefined
const children: ChildProcess[] = []
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'wal-test-'))
  directory = join(root, 'data')
  program = undefined
})
afterEach(async () => {
  await Promise.all(children.splice(0).map(kill))
  rmSync(root, { recursive: true })
})

const open = () => openLog({ directory, identity, segmentSizeBytes })

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const ended = new Promise((resolve) => child.once('exit', resolve))
  child.kill('SIGKILL')
  await ended
}

/** A process that holds the directory's lock; resolves with what it printed first: `held` or the code of the refusal. */
async function holder(): Promise<{ readonly child: ChildProcess; readonly said: string }> {
  // Written once: a process that starts meanwhile would read an empty file.
  program ??= script()
  const child = spawn(process.execPath, [program, directory], { stdio: ['ignore', 'pipe', 'inherit'] })
  children.push(child)
  const [said] = await new Promise<string[]>((resolve) => {
    createInterface({ input: child.stdout }).once('line', (line) => resolve([line]))
  })
  return { child, said: said ?? '' }
}

/** Node runs no TypeScript here, so the lock's own source is compiled for the process by removing its types. */
function script(): string {
  const path = join(root, 'holder.mjs')
  writeFileSync(path, bundle)
  return path
}

const bundle = await bundleHolder()

async function bundleHolder(): Promise<string> {
  const { build } = await import('esbuild')
  const result = await build({
    stdin: {
      contents: `
        import { lockDataDirectory } from './src/node-lock.ts'
        try {
          lockDataDirectory(process.argv[2])
          console.log('held')
          setInterval(() => undefined, 1000)
        } catch (error) {
          console.log(error.code)
        }`,
      resolveDir: join(import.meta.dirname, '..'),
    },
    bundle: true,
    write: false,
    platform: 'node',
    format: 'esm',
    conditions: ['@cluster/source'],
  })
  return result.outputFiles[0]?.text ?? ''
}

it('prepares a second segment of 64 MiB only when the first holds 4 MiB', () => {
  const { log } = openLog({ directory, identity })
  const hasSpareAfter = (mebibytes: number): boolean => {
    log.append({ entries: [{ ...entry(log.lastIndex + 1, 1, ''), data: new Uint8Array(mebibytes * 2 ** 20) }] })
    log.sync()
    while (log.maintain());
    return readdirSync(join(directory, 'log')).includes('spare')
  }
  expect([3, 1].map(hasSpareAfter)).toEqual([false, true])
  log.close()
})

it('keeps a log and its snapshots over restarts', async () => {
  const { log, recovered } = open()
  expect(recovered.isFresh).toBe(true)
  log.append({ entries: entries(1, 300, 1), hardState: { term: 1, votedFor: 'a', commit: 299 } })
  log.sync()
  while (log.maintain());
  const writer = await openSnapshots({ directory }).create({ index: 200, term: 1 })
  await writer.write(Buffer.from('state'))
  await writer.commit()
  log.release({ index: 200, term: 1 }, 100)
  log.append({ entries: entries(301, 2000, 1) })
  log.close()
  const again = open()
  expect(again.recovered.warnings).toEqual([])
  expect(contentOf(again.recovered)).toEqual({
    snapshotIndex: 200,
    hardState: { term: 1, votedFor: 'a', commit: 299 },
    entries: entries(201, 2000, 1).map(textOf),
  })
  again.log.close()
  const parts: string[] = []
  for await (const part of openSnapshots({ directory }).read({ index: 200, term: 1 }))
    parts.push(String(Buffer.from(part)))
  expect(parts).toEqual(['state'])
})
it('§8.9 makes directories 0700 and files 0600', () => {
  const { log } = open()
  log.close()
  const modeOf = (...path: string[]): number => statSync(join(directory, ...path)).mode & 0o777
  expect([modeOf(), modeOf('log'), modeOf('snapshots'), modeOf('lock')]).toEqual([0o700, 0o700, 0o700, 0o700])
  for (const name of readdirSync(join(directory, 'log'))) expect(modeOf('log', name)).toBe(0o600)
})
it('says what is wrong with a directory that cannot be made', () => {
  expect(() => openLog({ directory: join(root, 'no', 'parent'), identity })).toThrow(code('wal/no-parent'))
})
it('lets one hold a directory at a time, also within a process', () => {
  const disk = createNodeDisk()
  const { log } = open()
  expect(() => disk.lock(directory)).toThrow(code('wal/in-use'))
  expect(() => disk.lock(directory)).toThrow(`by process ${process.pid}`)
  log.close()
  disk.lock(directory).release()
})
it('§8.8 names the process that has it, and takes over when that one is killed', async () => {
  open().log.close()
  const { child, said } = await holder()
  expect(said).toBe('held')
  expect(() => open()).toThrow(`by process ${child.pid}`)
  await kill(child)
  open().log.close()
})
it('gives it to exactly one of many that come at once, to one that was killed too', async () => {
  open().log.close()
  for (let round = 0; round < 3; round++) {
    const holders = await Promise.all(Array.from({ length: 6 }, holder))
    expect(holders.map(({ said }) => said).sort()).toEqual(['held', ...Array(5).fill('wal/in-use')])
    await Promise.all(holders.map(({ child }) => kill(child)))
  }
})
it('takes over from another boot, and from what a power cut left empty', () => {
  open().log.close()
  const folder = join(directory, 'lock')
  const newest = (): string =>
    join(
      folder,
      readdirSync(folder)
        .filter((name) => /^\d+$/.test(name))
        .sort()
        .at(-1) ?? '',
    )
  const held: Record<string, unknown> = { ...JSON.parse(readFileSync(newest(), 'utf8')), isReleased: false }
  writeFileSync(newest(), JSON.stringify({ ...held, pipe: '' }))
  expect(() => open()).toThrow(code('wal/in-use'))
  writeFileSync(newest(), JSON.stringify({ ...held, pipe: '', startTime: '1' }))
  open().log.close()
  writeFileSync(newest(), JSON.stringify({ ...held, pipe: '', bootId: 'before' }))
  open().log.close()
  writeFileSync(newest(), '')
  open().log.close()
})
it('does not take over from a process of another container that it cannot look at', () => {
  open().log.close()
  const folder = join(directory, 'lock')
  const newest = join(
    folder,
    readdirSync(folder)
      .filter((name) => /^\d+$/.test(name))
      .sort()
      .at(-1) ?? '',
  )
  const held: Record<string, unknown> = { ...JSON.parse(readFileSync(newest, 'utf8')), isReleased: false }
  writeFileSync(newest, JSON.stringify({ ...held, pipe: '', namespace: 'pid:[1]', startTime: '1' }))
  expect(() => open()).toThrow('of another container')
})
it('reads a holder from a link, which is what a full disk has room for', () => {
  open().log.close()
  const folder = join(directory, 'lock')
  execFileSync('mkfifo', [join(folder, 'its.pipe')])
  symlinkSync('4711:its.pipe', join(folder, '0000000000000009'))
  const reader = openSync(join(folder, 'its.pipe'), constants.O_RDONLY | constants.O_NONBLOCK)
  expect(() => open()).toThrow('by process 4711')
  closeSync(reader)
  open().log.close()
  expect(readdirSync(folder)).toContain('0000000000000010')
})
it('leaves few files behind', () => {
  for (let round = 0; round < 8; round++) open().log.close()
  expect(readdirSync(join(directory, 'lock')).length).toBeLessThanOrEqual(3)
})

describe('what is closed after a failure is closed once', () => {
  const failing = (errno: string): Disk => {
    const disk = createNodeDisk()
    const rename: Disk['rename'] = (from, to) => {
      if (to.endsWith('spare')) throw Object.assign(new Error('no renaming'), { code: errno })
      disk.rename(from, to)
    }
    return { ...disk, rename }
  }
  const openWith = (disk: Disk) => openLog({ disk, directory, identity, segmentSizeBytes })

  it('a spare segment that cannot be renamed is told as that', () => {
    const { log } = openWith(failing('EIO'))
    const spared = (): void => {
      while (log.maintain());
    }
    expect(spared).toThrow(
      expect.objectContaining({ code: 'wal/broken', cause: expect.objectContaining({ code: 'EIO' }) }),
    )
    // It takes the number that is free now.
    const other = openSync(join(root, 'other'), 'w')
    log.close()
    writeSync(other, 'still mine')
    closeSync(other)
    expect(readdirSync(join(directory, 'log')).filter((name) => !name.endsWith('.log'))).toEqual([])
  })

  it('and for want of room the log goes on without it', () => {
    const { log } = openWith(failing('ENOSPC'))
    log.maintain()
    log.append({ entries: entries(1, 3, 1) })
    log.close()
    expect([...open().recovered.entries].map(textOf)).toEqual(entries(1, 3, 1).map(textOf))
  })

  it('a closed file cannot reach a reused descriptor', () => {
    const file = createNodeDisk().open(join(root, 'mine'), 'create')
    file.close()
    const other = openSync(join(root, 'other'), 'w')
    expect(() => file.write(new Uint8Array([1]), 0)).toThrow()
    file.close()
    expect(fstatSync(other).size).toBe(0)
    closeSync(other)
  })
})

describe.each([
  ['deleted', (folder: string) => rmSync(folder, { recursive: true })],
  [
    'replaced by a copy',
    (folder: string) => {
      renameSync(folder, `${folder}.old`)
      cpSync(`${folder}.old`, folder, { recursive: true })
    },
  ],
])('a log whose files were %s', (_, displace) => {
  const gone = expect.objectContaining({ code: 'wal/broken', message: expect.stringContaining('deleted, moved or') })
  function openDisplaced(laterMs: number) {
    let nowMs = 0
    const { log } = openLog({ directory, identity, segmentSizeBytes, monotonicMs: () => nowMs })
    log.append({ entries: [entry(1, 1, 'x'.repeat(40_000))] })
    log.sync()
    displace(join(directory, 'log'))
    nowMs += laterMs
    return log
  }

  it('confirms nothing after a second', () => {
    using log = openDisplaced(1000)
    log.append({ entries: entries(2, 2, 1) })
    expect(() => log.sync()).toThrow(gone)
    expect(() => log.append({ entries: entries(3, 3, 1) })).toThrow(gone)
  })
  it('fails while it is idle', () => {
    using log = openDisplaced(1000)
    expect(() => log.hasRoom()).toThrow(gone)
  })
  it('begins no segment', () => {
    using log = openDisplaced(0)
    expect(() => log.append({ entries: [entry(2, 1, 'x'.repeat(40_000))] })).toThrow(gone)
  })
  it('removes no segment', () => {
    using log = openDisplaced(0)
    expect(() => log.release({ index: 1, term: 1 }, 1)).toThrow(gone)
  })
})
