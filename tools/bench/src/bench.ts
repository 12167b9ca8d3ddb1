/** The context that every benchmark gets, and the heading of its report. */
import { cpus, totalmem, type } from 'node:os'

export type BenchContext = {
  /** The repository root. */
  readonly root: string
  /** The parent of the data directories. It determines which disk is measured. */
  readonly folder: string
  /** Prints a progress line to standard error. */
  readonly say: (line: string) => void
}

/** The text of a report in Markdown. A benchmark that goes on after a failure also gives an exit code. */
export type Report = string | { readonly text: string; readonly exitCode: number }

/** The heading of a report: title, date, commit and hardware. */
export function reportHeading(title: string, nowMs: number, commit: string): string {
  const [first] = cpus()
  const machine = `${cpus().length} × ${first?.model.trim() ?? 'unknown processor'}, ${Math.round(totalmem() / 2 ** 30)} GiB, ${type()}, Node ${process.versions.node}`
  return `### ${title}, ${new Date(nowMs).toISOString().slice(0, 10)}, commit ${commit}\n\n${machine}`
}
