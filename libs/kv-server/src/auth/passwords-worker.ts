/** The worker thread that hashes and verifies passwords with bcrypt, one at a time and in order. */
import type { MessagePort } from 'node:worker_threads'
import { hashPassword, verifyPassword } from './bcrypt-hasher.ts'

/** A request to the worker. Passwords are byte strings. */
export type PasswordTask =
  | { readonly id: number; readonly kind: 'hash'; readonly password: string }
  | { readonly id: number; readonly kind: 'verify'; readonly password: string; readonly hash: string }

/** The worker's answer: a hash, or whether the password matches. */
export type PasswordTaskResult = { readonly id: number; readonly result: string | boolean }

/** Serves tasks until the thread ends. */
export function runPasswordsWorker(port: MessagePort): void {
  port.on('message', (task: PasswordTask) =>
    port.postMessage({ id: task.id, result: resultOf(task) } satisfies PasswordTaskResult),
  )
}

const resultOf = (task: PasswordTask): string | boolean =>
  task.kind === 'hash' ? hashPassword(task.password) : verifyPassword(task.password, task.hash)
