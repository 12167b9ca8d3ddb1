/** The errors and warnings of a Compose project. No message quotes the value of a variable. */
import { err, ok, type Result } from '@cluster/prelude'

/** A line of one of the user's files. `path` is relative to the project's directory, and `line` is 1-based. */
export type Place = { readonly path: string; readonly line: number }

/** An error or a warning, with its place and its remedy. */
export type ComposeProblem = Place & {
  readonly severity: 'error' | 'warning'
  readonly message: string
  readonly remedy: string
}

export type Problems = ReturnType<typeof createProblems>

/** Collects problems. A line that several services share through an anchor reports each of its problems once. */
export function createProblems(earlier: readonly ComposeProblem[] = []) {
  const found = new Map<string, ComposeProblem>()
  const add = (problem: ComposeProblem): undefined =>
    void found.set(`${problem.path}:${problem.line}:${problem.message}`, problem)
  const reporter =
    (severity: ComposeProblem['severity']) =>
    ({ path, line }: Place, message: string, remedy: string): undefined =>
      add({ path, line, severity, message, remedy })
  const hasErrors = (): boolean => [...found.values()].some(({ severity }) => severity === 'error')
  const sorted = (): readonly ComposeProblem[] =>
    [...found.values()].sort((one, other) =>
      one.path === other.path ? one.line - other.line : one.path < other.path ? -1 : 1,
    )
  for (const problem of earlier) add(problem)
  return {
    error: reporter('error'),
    warn: reporter('warning'),
    hasErrors,
    sorted,
    /** The value with the warnings, or all problems if one is an error. */
    conclude: <T>(value: T): Result<T & { readonly warnings: readonly ComposeProblem[] }, readonly ComposeProblem[]> =>
      hasErrors() ? err(sorted()) : ok({ ...value, warnings: sorted() }),
  }
}
