/** Bugs against the promises about the memory of idle daemons. */
import type { PlantedBug } from '../planted-bug.ts'

const page = 'docs/decisions/049-memory.md'
const releaser = 'libs/internal/prelude/src/system-memory.ts'
const releaserTest = 'libs/internal/prelude/src/system-memory.test.ts'

export const memoryBugs: readonly PlantedBug[] = [
  {
    name: 'busy-process-pauses',
    about: 'A daemon under load stops to compact its heap.',
    promise: [page, 'A busy process never pauses'],
    file: releaser,
    find: 'if (!isBusy) {',
    replace: 'if (cpuMs >= 0) {',
    test: [releaserTest, 'never pauses a busy process'],
  },
  {
    name: 'large-heap-compacted',
    about: 'A daemon blocks to compact a heap of any size.',
    promise: [page, 'A heap of more than 64 MB is left to V8'],
    file: releaser,
    find: 'usedBytes > usedBytesMax',
    replace: 'usedBytes > 99 * usedBytesMax',
    test: [releaserTest, 'does not pause for a large heap'],
  },
  {
    name: 'slow-machine-compacts',
    about: 'A daemon on a slow machine blocks for seconds.',
    promise: [page, 'A pause should stay below 1 s'],
    file: releaser,
    find: 'if (pauseMs <= collectionMsMax) {',
    replace: 'if (pauseMs >= 0) {',
    test: [releaserTest, 'does not compact if the pause would exceed a second'],
  },
  {
    name: 'ring-touches-every-page',
    about: 'A light load uses all the memory of a ring in time.',
    promise: [page, 'A ring takes the memory of its longest backlog'],
    file: 'libs/replica/src/threads/ring.ts',
    find: 'at >= rewindOffset',
    replace: 'at >= 99 * rewindOffset',
    test: ['libs/replica/src/threads/ring.test.ts', 'uses only the beginning of its memory'],
  },
  {
    name: 'passwords-thread-ends-at-work',
    about: 'The thread that hashes passwords is ended while a password waits.',
    promise: [page, 'end after 30 s without one'],
    file: 'libs/kv-server/src/auth/passwords-thread.ts',
    find: '    cancelIdleEnd?.()\n    thread ??= start()',
    replace: '    thread ??= start()',
    test: ['libs/kv-server/test/auth/passwords-thread.test.ts', 'ends when it is idle'],
  },
  {
    name: 'pause-ignores-election-timeout',
    about: 'The consensus thread compacts its heap for longer than a short election timeout.',
    promise: ['docs/decisions/049-memory.md', 'pauses for at most half the election timeout'],
    file: 'libs/internal/prelude/src/system-memory.ts',
    find: 'Math.min(pauseMsMax, pauseMsDefault) / collectionsPerPause',
    replace: 'pauseMsDefault / collectionsPerPause',
    test: ['libs/internal/prelude/src/system-memory.test.ts', 'keeps a pause below'],
  },
]
