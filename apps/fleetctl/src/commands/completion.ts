/** `fleetctl completion SHELL`: a script that completes commands and flags. */
import { type CommandLine, completionShells, defineCommand, isCompletionShell, renderCompletion } from '@cluster/cli'
import type { Context } from '../context.ts'

/** Takes the command line as an argument, because that command line lists this command. */
export const commandFor = (line: CommandLine<Context>) =>
  defineCommand<Context>({
    usage: 'bash|zsh|fish',
    description: 'Completes commands, flags, units and machines.',
    examples: [{ line: 'fleetctl completion bash > /etc/bash_completion.d/fleetctl', about: 'For all users' }],
    completions: completionShells,
    run: async ({ io }, { args }) => {
      const [shell, ...others] = args
      if (shell === undefined || others.length > 0 || !isCompletionShell(shell)) {
        io.stderr.write(`Name one shell: ${completionShells.join(', ')}\nExample: source <(fleetctl completion bash)\n`)
        return 2
      }
      io.stdout.write(await renderCompletion(line, shell))
      return 0
    },
  })
