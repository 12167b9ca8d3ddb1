/** cactl in this process: what it printed and how it ended. */
import { memoryIo, runCommandLine } from '@cluster/cli'
import { cactl } from '../src/cactl.ts'
import { createCommandContext } from '../src/context.ts'

export type Outcome = { readonly exit: number; readonly stdout: string; readonly stderr: string }

export type Surroundings = {
  readonly env?: Readonly<Record<string, string>>
  /** What a person types when asked. */
  readonly typed?: readonly string[]
  readonly now?: Date
}

export const cactlIn =
  (depot: string) =>
  async (args: string, { env = {}, typed, now = new Date() }: Surroundings = {}): Promise<Outcome> => {
    const io = memoryIo({ env: { CACTL_DEPOT_PATH: depot, ...env } })
    const answers = [...(typed ?? [])]
    const ask = async (question: string): Promise<string> => {
      io.stderr.write(`${question}\n`)
      return answers.shift() ?? ''
    }
    const surroundings = { io, now: () => now, ask: typed && ask }
    const exit = await runCommandLine(cactl, args.split(' '), io, (settings) =>
      createCommandContext(surroundings, settings),
    )
    return { exit, ...io.written }
  }
