/** The promises that the oracle checks. Each has a file of its name in this folder, and a row in the README. */
export const promises = {
  data: 'No data is started empty, left behind, downgraded or written by two processes, unless the operator has agreed',
  budget: 'No planned action takes more ready instances away than the budget allows',
  work: 'No planned action kills running work without saying so',
  starts: 'Nothing runs that the operator did not ask to run',
  versions: 'A version that keeps crashing does not become the good one, and one that works does not fail',
  agreement: '`status`, `status APP/`, lists, names and the console agree with each other and with the machines',
  predictions: 'What a preview or what-if predicts then happens',
  settling: 'After the faults end, the cluster settles, or `status` says why not, and its remedy works',
} as const

export type PromiseName = keyof typeof promises

/** A broken promise. `cause` names the circumstance in which it was broken, and is the same for all its occurrences. */
export type Failure = { readonly promise: PromiseName; readonly cause: string; readonly detail: string }

/** `budget/step`: identifies a failure for `--find`, and while a script is shrunk. */
export const failureKey = ({ promise, cause }: Pick<Failure, 'promise' | 'cause'>): string => `${promise}/${cause}`

/** Whether a failure could have this key. The causes are not listed, because some contain the kind of a problem. */
export const isFailureKey = (key: string): boolean => Object.hasOwn(promises, /^(\w+)\/./.exec(key)?.[1] ?? '')
