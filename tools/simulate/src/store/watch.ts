/** A client that watches everything, and can resume at another member. */
import type { Store, StoreEvent, Watcher } from '@cluster/kv-store'
import { violated } from '@cluster/testing/internal/sim'
import type { StoreChecker } from './store-checker.ts'

/** What a watcher needs from a machine. */
type WatchedMachine = {
  readonly member: { readonly replica: { readonly store: Store } | undefined } | undefined
  readonly history: { readonly store: StoreChecker }
}

export class Watch {
  readonly #who: string
  readonly #checker: StoreChecker
  readonly #soon: (run: () => void) => void
  #watcher: Watcher | undefined
  /** The watcher must have received every event from this index on. */
  #fromIndex = 1
  #heard: number[] = []

  /** @param soon runs something in another turn */
  constructor(id: string, checker: StoreChecker, soon: (run: () => void) => void) {
    this.#who = `a watcher that began at ${id}`
    this.#checker = checker
    this.#soon = soon
  }

  /** Watches at this member from now on. */
  resume(machine: WatchedMachine): void {
    const replica = machine.member?.replica
    if (replica === undefined || machine.history.store !== this.#checker) return
    const { store } = replica
    this.#watcher?.close()
    for (;;) {
      // Past events are fetched one at a time. When none is left, a stream delivers the new ones.
      const past = this.#watch(machine, store, false)
      if (past?.isOver === true) continue
      past?.close()
      if (past === undefined) {
        // The index has left the history, so the watch was refused. It restarts at the current index.
        this.end()
        this.#fromIndex = store.index + 1
        this.#heard = []
      }
      this.#watcher = this.#watch(machine, store, true)
      return
    }
  }

  #watch(machine: WatchedMachine, store: Store, isStream: boolean): Watcher | undefined {
    const fromIndex = (this.#heard.at(-1) ?? this.#fromIndex - 1) + 1
    const options = { isRecursive: true, isStream, fromIndex }
    const watching = store.watch('/1', options, (watcher) => {
      this.#take(watcher.take())
      // A snapshot has replaced the store. The missed events are in the history, or no longer available.
      if (watcher.isOverrun) this.#soon(() => machine.member?.replica?.store === store && this.resume(machine))
    })
    if (watching.kind === 'refused') return undefined
    this.#take(watching.watcher.take())
    return watching.watcher
  }

  #take(events: readonly StoreEvent[]): void {
    for (const event of events) {
      const last = this.#heard.at(-1) ?? 0
      if (event.index <= last)
        violated('a watcher gets each event once', `${this.#who} heard ${event.index} after ${last}`)
      this.#checker.heard(this.#who, event)
      this.#heard.push(event.index)
    }
  }

  /** Checks that the watcher missed no event. */
  end(): void {
    this.#checker.watched(this.#who, this.#heard, this.#fromIndex)
  }
}
