/** What the v3 commands share: their context, exit codes and error handling. @see docs/rules/etcd-v3.md §11 */
import { type Command, type CommandDeclaration, defineCommand, type Flags } from '@cluster/cli'
import { GrpcError } from '@cluster/grpc'
import { isClusterError, isIntactUtf8 } from '@cluster/prelude'
import { exitCode, type SystemAdapters } from '../command.ts'
import { KvctlError } from '../failure.ts'
import type { V3Flags } from './flags.ts'

export type V3Context = SystemAdapters & { readonly globals: V3Flags }

/** The exit codes of etcdctl 3. */
export const v3Exit = {
  error: 1,
  badConnection: 2,
  badInput: 3,
  badFeature: 4,
  canceled: 5,
  badArguments: 128,
} as const

export const failure = (message: string, exit: number = v3Exit.error, hint?: string): KvctlError =>
  new KvctlError('kvctl/failed', message, { exit, hint })

/** The failure of the program of a watch, which etcdctl prints without `Error:`. */
export const programFailure = (message: string): KvctlError => new KvctlError('kvctl/program-failed', message)

export const badArguments = (message: string): KvctlError => failure(message, v3Exit.badArguments)

/** The text that etcdctl prints for an error: for a server's error, the server's own words. */
export const reasonOf = (error: unknown): string =>
  error instanceof GrpcError ? error.details || error.message : error instanceof Error ? error.message : String(error)

/** A server's own error gets no hint, as in etcdctl. A TLS server that refuses a client just closes the connection. */
const hintForCall = ({ code, details }: GrpcError): string | undefined =>
  code === 'grpc/unavailable' && !details
    ? 'the member may have stopped; if it uses TLS, check for https://, --cacert, --cert and --key'
    : undefined

type V3Declaration<F extends Flags> = Omit<CommandDeclaration<V3Context, F>, 'run'> & {
  readonly run: (...args: Parameters<CommandDeclaration<V3Context, F>['run']>) => Promise<void>
}

/** Declares a command that succeeds unless it throws. Its errors are printed as etcdctl prints them. */
export const defineV3Command = <F extends Flags = Record<never, never>>(
  declaration: V3Declaration<F>,
): Command<V3Context> =>
  defineCommand<V3Context, F>({
    ...declaration,
    run: async (context, invocation) => {
      try {
        requireUtf8([...invocation.args, ...Object.values(invocation.flags)])
        await declaration.run(context, invocation)
        return exitCode.done
      } catch (error) {
        if (context.signal.aborted && !isClusterError(error, 'kvctl/incomplete')) return exitCode.interrupted
        if (!isClusterError(error)) throw error
        const advice = error instanceof GrpcError ? hintForCall(error) : error.hint
        const hint = advice === undefined ? '' : `${advice}\n`
        context.io.stderr.write(`${error.code === 'kvctl/program-failed' ? '' : 'Error: '}${reasonOf(error)}\n${hint}`)
        return error instanceof KvctlError ? error.exit : v3Exit.error
      }
    },
  })

/**
 * Refuses text with U+FFFD. Node puts that character in place of every invalid byte of an argument or a variable, so
 * different keys would become one. The message does not quote the text, which may be a password.
 */
export function requireUtf8(values: readonly unknown[]): void {
  if (values.every((value) => typeof value !== 'string' || isIntactUtf8(value))) return
  const hint = 'give a value to "put" on standard input, and a key to "txn", as in: get "key\\xff"'
  throw failure('an argument is not valid UTF-8, or contains U+FFFD', v3Exit.badArguments, hint)
}

/** Returns the operands if there are exactly `count`, and fails with `message` otherwise. */
export function operands(args: readonly string[], count: number, message: string): readonly [string, string] {
  if (args.length !== count) throw badArguments(message)
  return [args[0] ?? '', args[1] ?? '']
}

/** Go's message for text that is not a number. */
export const syntaxErrorOf = (text: string, parser = 'ParseInt'): string =>
  `strconv.${parser}: parsing ${JSON.stringify(text)}: invalid syntax`

/** Parses the ID of a lease or a member, in hex. `subject` names it in the error. */
export function parseId(text: string, subject: 'lease ID' | 'lease ID arg' | 'member ID arg'): bigint {
  const [, sign, digits] = /^(-?)([0-9a-f]{1,16})$/i.exec(text) ?? []
  if (digits !== undefined) return sign === '-' ? -BigInt(`0x${digits}`) : BigInt(`0x${digits}`)
  const reason = syntaxErrorOf(text, subject === 'member ID arg' ? 'ParseUint' : 'ParseInt')
  throw badArguments(`bad ${subject} (${reason}), expecting ID in Hex`)
}
