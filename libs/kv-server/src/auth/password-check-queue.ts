/**
 * A fair queue of password checks: round-robin over addresses, and over the users of each address. A client that floods
 * it with wrong passwords delays only itself.
 */
import type { ByteString } from '@cluster/prelude'
import { getOrCreate } from '@cluster/prelude'

export function createPasswordCheckQueue<Task>() {
  // Maps keep insertion order: the first key is served next, and moves to the end if it has more tasks.
  const addresses = new Map<string, Map<ByteString, Task[]>>()
  return {
    enter: (address: string, user: ByteString, task: Task): void => {
      const users = getOrCreate(addresses, address, () => new Map())
      getOrCreate(users, user, () => []).push(task)
    },
    /** Removes and returns the next task, if there is one. */
    next: (): Task | undefined => {
      for (const [address, users] of addresses) {
        addresses.delete(address)
        for (const [user, tasks] of users) {
          users.delete(user)
          const task = tasks.shift()
          if (tasks.length > 0) users.set(user, tasks)
          if (users.size > 0) addresses.set(address, users)
          return task
        }
      }
      return undefined
    },
  }
}
