/** A client that watches everything, and goes on at another member when its own is gone. */
import type { Store, StoreEvent, Watcher } from '@cluster/kv-store/v2'
import { broken } from '@cluster/testing/sim'
import type { Machine } from './machine.ts'
import type { StoreChecker } from './store-checker.ts'

export class Watch {
  readonly #who: string
  readonly #checker: StoreChecker
  readonly #soon: (run: () => void) => void
  #watcher: Watcher | undefined
  /** It has heard everything from here on. */
  #fromIndex = 1
  #heard: number[] = []

  /** @param soon runs something in another turn */
  constructor(id: string, checker: StoreChecker, soon: (run: () => void) => void) {
    this.#who = `a watcher that began at ${id}`
    this.#checker = checker
    this.#soon = soon
  }

  /** Watches at this member from now on. */
  resume(machine: Machine): void {
    const { replica } = machine
    if (replica === undefined) return
    const { store } = replica
    this.#watcher?.close()
    for (;;) {
      // An event of the past comes alone. When none is left, a stream brings those to come.
      const past = this.#watch(machine, store, false)
      if (past?.isOver === true) continue
      past?.close()
      if (past === undefined) {
        // What it asks for was forgotten: it is told so, and begins anew.
        this.end()
        this.#fromIndex = store.index + 1
        this.#heard = []
      }
      this.#watcher = this.#watch(machine, store, true)
      return
    }
  }

  #watch(machine: Machine, store: Store, isStream: boolean): Watcher | undefined {
    const fromIndex = (this.#heard.at(-1) ?? this.#fromIndex - 1) + 1
    const options = { isRecursive: true, isStream, fromIndex }
    const watching = store.watch('/1', options, (watcher) => {
      this.#take(watcher.take())
      // A snapshot took the place of the store: what it missed is in the history, or forgotten.
      if (watcher.isOverrun) this.#soon(() => this.resume(machine))
    })
    if (watching.kind === 'refused') return undefined
    this.#take(watching.watcher.take())
    return watching.watcher
  }

  #take(events: readonly StoreEvent[]): void {
    for (const event of events) {
      const last = this.#heard.at(-1) ?? 0
      if (event.index <= last)
        broken('watchers hear everything once', `${this.#who} heard ${event.index} after ${last}`)
      this.#checker.heard(this.#who, event)
      this.#heard.push(event.index)
    }
  }

  /** Whether it missed something. */
  end(): void {
    this.#checker.watched(this.#who, this.#heard, this.#fromIndex)
  }
}
