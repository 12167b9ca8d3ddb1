/**
 * The wrapper of the subcommands of `member`, `user`, `role` and `auth`. As in etcdctl, they print a failure as the
 * server's bare message and exit with 1.
 */

import { type CommandDeclaration, type Flags, type FlagValues, renderLines } from '@cluster/cli'
import type { V2Api } from '@cluster/kv-client/internal'
import type { KvctlContext } from './command.ts'
import { defineKvctlCommand } from './define-command.ts'
import { asServerErrorResponse, kvctlError, printBareErrorMessage } from './failure.ts'
import { totalTimeoutSignal, withEtcdV2Client } from './open-api.ts'

/** A v2 client and the command's context. Each `deadline()` gives a signal that fires after `--total-timeout`. */
type Session = V2Api & { readonly context: KvctlContext; readonly deadline: () => { readonly signal: AbortSignal } }

export type AdminCommandDeclaration<F extends Flags> = Omit<CommandDeclaration<KvctlContext, F>, 'run'> & {
  /** Checks the flags before the operands are checked. @throws KvctlError */
  readonly validate?: (flags: FlagValues<F>) => unknown
  /** The error message if the number of operands differs from the number of placeholders in `usage`. */
  readonly operandsMessage?: string
  /** Returns the lines to print. */
  readonly run: (session: Session, args: readonly string[], flags: FlagValues<F>) => Promise<readonly string[]>
}

/** Declares a subcommand that checks its arguments before it connects. */
export const defineAdminCommand = <F extends Flags = Record<never, never>>(
  name: string,
  summary: string,
  { validate, operandsMessage = 'No arguments accepted', run, ...declaration }: AdminCommandDeclaration<F>,
) => ({
  name,
  summary,
  ...defineKvctlCommand<F>({
    ...declaration,
    run: async (context, { args, flags }) => {
      validate?.(flags)
      if (args.length !== (declaration.usage?.split(' ').length ?? 0)) throw kvctlError(operandsMessage)
      return await runAdminRequest(context, (session) => run(session, args, flags))
    },
  }),
})

/** Like `withEtcdV2Client`, but prints the lines that `use` returns, or its failure. */
export async function runAdminRequest(
  context: KvctlContext,
  use: (session: Session) => Promise<readonly string[]>,
): Promise<number> {
  let failure: number | undefined
  const exit = await withEtcdV2Client(context, async (api) => {
    try {
      const lines = await use({ ...api, context, deadline: () => ({ signal: totalTimeoutSignal(context) }) })
      context.io.stdout.write(renderLines(lines))
    } catch (error) {
      if (context.signal.aborted) throw error
      failure = printBareErrorMessage(context, error)
    }
  })
  return failure ?? exit
}

/** Whether a user or role lookup succeeds. Any server error counts as "no"; the caller's next request reports it. */
export const userOrRoleExists = (lookup: Promise<unknown>): Promise<boolean> =>
  lookup.then(
    () => true,
    (error: unknown) => (asServerErrorResponse(error) === undefined ? Promise.reject(error) : false),
  )
