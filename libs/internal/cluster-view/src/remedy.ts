/** The problems and remedies of `fleetctl status`, for a screen that offers their commands to be copied. */
import type { ClusterProblem, Remedy } from '@cluster/fleet-ops/internal'
import { describeRemedy, shellQuoted, withMachineArguments } from '@cluster/fleet-ops/internal'
import type { Cluster } from './cluster.ts'
import type { Notice, Tone } from './status.ts'
import { sentence } from './text.ts'

type ProblemText = Pick<ClusterProblem, 'message' | 'reasons' | 'remedy'>
type Naming = Pick<Cluster, 'argument' | 'withLabels'>

/** The first step of a remedy as its advice, which is empty if there is none, and its command. */
export function showRemedy(naming: Naming, remedy: Remedy) {
  const { command, lastResort, ...advice } = withMachineArguments(remedy, (id) => shellQuoted(naming.argument(id)))
  const text = sentence(naming, describeRemedy(advice))
  return { text: text && command ? `${text}:` : text, command }
}

export function showProblem(naming: Naming, { message, reasons, remedy }: ProblemText, tone: Tone): Notice {
  const { text, command } = showRemedy(naming, remedy)
  const lines = [message, ...reasons].map((line) => sentence(naming, line))
  const more = remedy.lastResort && { lastResort: showRemedy(naming, remedy.lastResort) }
  return { tone, lines: text === '' ? lines : [...lines, text], command, ...more }
}
