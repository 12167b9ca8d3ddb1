/** The context that every command receives. */
import {
  type Command,
  type CommandDeclaration,
  defineCommand,
  type Flags,
  type FlagValues,
  type Io,
  stringFlag,
} from '@cluster/cli'
import { Depot } from '@cluster/pki/internal'
import { createPassphraseReader, type PassphraseReader } from './passphrases.ts'

export type CactlContext = {
  readonly io: Io
  readonly depot: Depot
  readonly passphrases: PassphraseReader
  readonly now: () => Date
}

export const globalFlags = {
  depotPath: stringFlag({ placeholder: 'DIR', default: '.etcd-ca', help: 'Directory for keys and certificates' }),
  passphraseFile: stringFlag({
    placeholder: 'FILE',
    help: 'Read the passphrase of the key from here; or set CACTL_PASSPHRASE',
  }),
}

/** Declares a command. A usage error exits with 1, as in etcd-ca. */
export const defineCactlCommand = <F extends Flags = Record<never, never>>(
  declaration: CommandDeclaration<CactlContext, F>,
): Command<CactlContext> => defineCommand({ usageExitCode: 1, ...declaration })

export type ProcessDependencies = {
  readonly io: Io
  readonly now: () => Date
  /** Prompts for a secret. Absent if stdin is not a terminal. */
  readonly ask?: ((question: string) => Promise<string>) | undefined
}

export const createCommandContext = (
  { io, now, ask }: ProcessDependencies,
  settings: FlagValues<typeof globalFlags>,
): CactlContext => ({
  io,
  now,
  depot: new Depot(settings.depotPath),
  passphrases: createPassphraseReader(settings.passphraseFile, io.env, ask),
})
