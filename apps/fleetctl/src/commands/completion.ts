/** `fleetctl completion SHELL`: a script that completes commands and flags. */
import {
  type CommandLine,
  completionShells,
  defineCommand,
  exitCodes,
  isCompletionShell,
  renderCompletion,
} from '@cluster/cli'
import type { CommandContext } from '../context.ts'
import { printUsage } from '../print/messages.ts'

/** Declares `completion`. The program's command table is a parameter, because importing it would be circular. */
export const completionCommand = (line: CommandLine<CommandContext>) =>
  defineCommand<CommandContext>({
    usage: 'bash|zsh|fish',
    description: 'Completes commands, flags, units and machines.',
    examples: [{ line: 'fleetctl completion bash > /etc/bash_completion.d/fleetctl', about: 'For all users' }],
    completions: completionShells,
    run: async (context, { args }) => {
      const [shell, ...others] = args
      if (shell === undefined || others.length > 0 || !isCompletionShell(shell)) {
        const example = 'Example: source <(fleetctl completion bash)'
        return printUsage(context, `Name one shell: ${completionShells.join(', ')}\n${example}`)
      }
      context.io.stdout.write(await renderCompletion(line, shell))
      return exitCodes.done
    },
  })
