/** Types the remedies that `fleetctl status` prints. apps/fleetctl/test/remedies.test.ts lists them all. */
import { until } from '../src/until.ts'
import type { GuideLab } from './guide.ts'

type Problem = { readonly kind: string; readonly message: string; readonly remedy: { readonly command?: string } }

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
 * Waits until `status` on `asked` reports this kind of problem, and types its command on `typedOn`.
 *
 * @param repair a script that removes the cause first. It runs after the report, which fleetd may withdraw by itself.
 */
export async function typeRemedy(guideLab: GuideLab, kind: string, asked: string, typedOn = asked, repair?: string) {
  const isIt = (problem: Problem): boolean => problem.kind === kind
  const problem = (await untilProblems(guideLab, asked, `a problem of kind ${kind}`, (all) => all.some(isIt))).find(
    isIt,
  )
  if (repair !== undefined) await guideLab.sh(typedOn, repair)
  const command = problem?.remedy.command ?? 'false'
  return { message: problem?.message, output: await guideLab.sh(typedOn, command.replace(asking, '$& --yes')) }
}
