/** Three members of `openStore` in this process, with real sockets and links that a test can cut. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openMemberLinks } from '@cluster/testing/support/member-links'
import { vi } from 'vitest'
import { type EmbeddedStore, type OpenStoreOptions, openStore } from '../src/index.ts'

export const patiently = { timeout: 60_000 }

/** `open` takes the IDs a to d, of which `members` has the first three. */
export async function prepareStores(common: Partial<OpenStoreOptions> = {}) {
  const folder = await mkdtemp(join(tmpdir(), 'three-stores-'))
  const links = await openMemberLinks(['a', 'b', 'c', 'd'])
  const { a = '', b = '', c = '', d = '' } = links.members
  const opened: EmbeddedStore[] = []
  // An election takes its time on a busy machine.
  const usual = { threads: 'none', segmentSizeBytes: 65_536, proposalTimeoutMs: 60_000, ...common } as const
  const openWith = async (options: OpenStoreOptions): Promise<EmbeddedStore> => {
    const store = await openStore({ ...usual, ...options })
    opened.push(store)
    return store
  }
  const dirOf = (id: string): string => join(folder, id)
  const open = (id: string, options: Partial<OpenStoreOptions> = {}): Promise<EmbeddedStore> =>
    openWith({ dir: dirOf(id), id, members: { a, b, c }, listen: links.listenOf(id), ...options })
  return {
    links,
    urls: { a, b, c, d },
    dirOf,
    open,
    openAlone: (id: string) => openWith({ dir: dirOf(id) }),
    /** Opens a, b and c, and waits until one of them leads. */
    async openAll() {
      const all = [await open('a'), await open('b'), await open('c')] as const
      await Promise.all(all.map((store) => store.ready()))
      await vi.waitUntil(() => all.some(({ status }) => status.isLeader), patiently)
      const [leader = all[0], follower = all[1], other = all[2]] = all.toSorted(
        (left, right) => Number(right.status.isLeader) - Number(left.status.isLeader),
      )
      return { leader, follower, other }
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await Promise.all(opened.map((store) => store.close(100)))
      await links[Symbol.asyncDispose]()
      await rm(folder, { recursive: true })
    },
  }
}
