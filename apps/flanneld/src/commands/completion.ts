/** `flanneld completion SHELL`: prints the tab completion script for a shell. */
import {
  type Command,
  type CommandLine,
  completionShells,
  defineCommand,
  isCompletionShell,
  renderCompletion,
} from '@cluster/cli'
import type { FlanneldCommandContext } from '../command.ts'

/** Builds the `completion` command. The table of all commands is an argument, since importing it would be circular. */
export const completionCommand = (line: CommandLine<FlanneldCommandContext>): Command<FlanneldCommandContext> =>
  defineCommand({
    usage: 'bash|zsh|fish',
    description: 'Completes commands and flags.',
    examples: [{ line: 'source <(flanneld completion bash)', about: 'In this shell' }],
    argsMax: 1,
    run: async ({ io }, { args }) => {
      const [shell = ''] = args
      if (!isCompletionShell(shell)) {
        io.stderr.write(`flanneld completion takes one of ${completionShells.join(', ')}\n`)
        return 2
      }
      io.stdout.write(await renderCompletion(line, shell))
      return 0
    },
  })
