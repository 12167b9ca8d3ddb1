/** How each program's Node is tuned. The header of the program applies these settings (program-header.ts). */

export type NodeSettings = {
  /** Flags of Node and V8, as shell words. Node 20 must know them too, because an unknown flag keeps it from starting. */
  readonly flags: readonly string[]
  /** Variables of the environment, with shell words as values. Child processes inherit them. */
  readonly variables: Readonly<Record<string, string>>
}

const nodeDefaults: NodeSettings = { flags: [], variables: {} }

/** Most runs of a command end within a fraction of a second (docs/decisions/050-start-up-caches.md). */
const command: NodeSettings = {
  flags: [
    // With the default, the start needs two scavenges, which free almost nothing.
    '--min-semi-space-size=4',
    '--v8-pool-size=1',
  ],
  variables: {},
}

/** For `releaseMemoryWhenIdle`, which also uses `node:ffi`, an experimental module. */
const releaseFlags: readonly string[] = ['--expose-gc', '--disable-warning=ExperimentalWarning']

/** Nothing here limits a heap (docs/decisions/049-memory.md). */
const daemon: NodeSettings = {
  flags: releaseFlags,
  // malloc_trim(3) cannot shrink the arenas that glibc would add for each thread. Large buffers get mappings of their own.
  variables: { MALLOC_ARENA_MAX: '1', MALLOC_MMAP_THRESHOLD_: '1048576', MALLOC_TRIM_THRESHOLD_: '8388608' },
}

const memoryFlags: readonly string[] = [
  // Baseline machine code takes 4 MB on a member. Hot functions are optimized without it.
  '--no-sparkplug',
  // V8's memory reducer would repeat the collections of `releaseMemoryWhenIdle`, twice in each thread.
  '--no-memory-reducer',
  // With much RAM, V8 would let garbage grow to three times the live objects, and so past the heap that is released.
  '--heap-growing-percent=100',
]

/** Keeps V8 from working on what only a start needs (docs/decisions/050-start-up-caches.md). */
const startupFlags: readonly string[] = [
  // Nearly all that a start allocates stays, so a full collection would free little.
  '--initial-old-space-size=32',
  // By default, a regular expression is compiled to machine code at its second use.
  '--regexp-tier-up-ticks=100',
]

/** Other programs have Node's defaults. */
const byProgram: Readonly<Record<string, NodeSettings>> = {
  fleetd: { ...daemon, flags: [...daemon.flags, ...memoryFlags, ...startupFlags] },
  'fleet-dns': { ...daemon, flags: [...daemon.flags, ...memoryFlags, '--v8-pool-size=1'] },
  flanneld: daemon,
  // kvd is run for its throughput, so it keeps malloc's and V8's defaults.
  kvd: { flags: releaseFlags, variables: {} },
  fleetctl: command,
}

/** @param program the name of a bundle, without `.cjs` */
export const nodeSettingsOf = (program: string): NodeSettings => byProgram[program] ?? nodeDefaults
