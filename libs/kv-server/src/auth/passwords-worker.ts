/** The worker's side of hashing: does its tasks in order, one at a time. */
import { hashPassword, verifyPassword } from './bcrypt-hasher.ts'

/** A request to the worker. Passwords are byte strings. */
export type PasswordTask =
  | { readonly id: number; readonly kind: 'hash'; readonly password: string }
  | { readonly id: number; readonly kind: 'verify'; readonly password: string; readonly hash: string }

/** The worker's answer: a hash, or whether the password matches. */
export type PasswordTaskDone = { readonly id: number; readonly result: string | boolean }

/** The part of a MessagePort that is used. */
export interface PasswordWorkerMessagePort {
  on(event: 'message', listen: (task: PasswordTask) => void): unknown
  postMessage(done: PasswordTaskDone): void
}

/** bcrypt's lowest cost, which is enough to warm up the JIT compiler. */
const warmingCost = 4

/** Serves tasks until the thread ends. */
export function runPasswordsWorker(port: PasswordWorkerMessagePort): void {
  hashPassword('', warmingCost)
  port.on('message', (task) => port.postMessage({ id: task.id, result: resultOf(task) }))
}

function resultOf(task: PasswordTask): string | boolean {
  switch (task.kind) {
    case 'hash':
      return hashPassword(task.password)
    case 'verify':
      return verifyPassword(task.password, task.hash)
    default:
      return task satisfies never
  }
}
