import { inspect } from 'node:util'

const hidden = '[secret]'

/** Wraps a password or token so that it prints as `[secret]` in logs, JSON and `inspect`. `reveal()` returns it. */
export class Secret {
  readonly #text: string

  constructor(text: string) {
    this.#text = text
  }

  /** Returns the plain text. Call it only where the secret is used. */
  reveal(): string {
    return this.#text
  }

  /** Whether the secret is the empty string. */
  get isEmpty(): boolean {
    return this.#text === ''
  }

  toString(): string {
    return hidden
  }

  toJSON(): string {
    return hidden
  }

  [inspect.custom](): string {
    return hidden
  }
}
