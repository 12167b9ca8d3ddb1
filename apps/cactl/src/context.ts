/** The context that every command receives. */
import type { FlagValues, Invocation, Io } from '@cluster/cli'
import { Depot } from '@cluster/pki/files'
import { type Passphrases, passphrasesFrom } from './passphrases.ts'

export type Context = {
  readonly io: Io
  readonly depot: Depot
  readonly passphrases: Passphrases
  readonly now: () => Date
}

export type RunCommand = (context: Context, invocation: Invocation) => Promise<number>

export type Surroundings = {
  readonly io: Io
  readonly now: () => Date
  /** Prompts for a secret. Absent if stdin is not a terminal. */
  readonly ask?: ((question: string) => Promise<string>) | undefined
}

export const contextOf = ({ io, now, ask }: Surroundings, settings: FlagValues): Context => ({
  io,
  now,
  depot: new Depot(settings.text('depot-path')),
  passphrases: passphrasesFrom({ file: settings.text('passphrase-file'), env: io.env, ask }),
})
