/** Types the remedies that `fleetctl status` prints. apps/fleetctl/test/remedies.test.ts lists them all. */
import { until } from '../src/until.ts'
import type { GuideLab } from './guide.ts'

type Step = { readonly command?: string }
type Problem = {
  readonly kind: string
  readonly message: string
  readonly remedy: Step & { readonly lastResort?: Step }
}

/** The remedies that ask a person to confirm. The lab has no terminal. */
const asking = /fleetctl (machine (revoke|replace|forget)|cluster (rotate-ca|rejoin|recover)|store remove)/g

/** Waits until the problems that `fleetctl status` reports on a machine satisfy `is`. */
export const untilProblems = (
  { lab }: GuideLab,
  machine: string,
  what: string,
  is: (problems: readonly Problem[]) => boolean,
): Promise<readonly Problem[]> =>
  until(
    async (): Promise<readonly Problem[]> => {
      const { stdout, stderr } = await lab.exec(machine, ['fleetctl', 'status', '--output', 'json'])
      return stdout === '' ? [{ kind: 'error', message: stderr, remedy: {} }] : JSON.parse(stdout).troubles
    },
    { what, timeoutMs: 90_000, everyMs: 1000, is },
  )

/**
 * Waits until `status` on `asked` reports this kind of problem, and types its command on `typedOn`: that of the last
 * resort, if it has one.
 *
 * @param repair a script that removes the cause first. It runs after the report, which fleetd may withdraw by itself.
 */
export async function typeRemedy(guideLab: GuideLab, kind: string, asked: string, typedOn = asked, repair?: string) {
  const problem = await untilProblem(guideLab, kind, asked)
  if (repair !== undefined) await guideLab.sh(typedOn, repair)
  const command = (problem?.remedy.lastResort ?? problem?.remedy)?.command ?? 'false'
  return { message: problem?.message, output: await guideLab.sh(typedOn, command.replace(asking, '$& --yes')) }
}

/** The same for the first step of a remedy, which may be a diagnosis that exits with 1. */
export async function typeFirstStep(guideLab: GuideLab, kind: string, asked: string, typedOn: string) {
  const problem = await untilProblem(guideLab, kind, asked)
  return { message: problem?.message, output: await guideLab.sh(typedOn, `${problem?.remedy.command} 2>&1 || :`) }
}

async function untilProblem(guideLab: GuideLab, kind: string, asked: string): Promise<Problem | undefined> {
  const isIt = (problem: Problem): boolean => problem.kind === kind
  return (await untilProblems(guideLab, asked, `a problem of kind ${kind}`, (all) => all.some(isIt))).find(isIt)
}
