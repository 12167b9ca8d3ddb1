/** Completion scripts for three shells, made from the declaration of the commands. */
import { type CommandLine, completionShells, isCompletionShell, renderCompletion } from '@cluster/cli'
import { exitCode, type KvctlContext } from '../command.ts'
import { defineKvctlCommand } from '../define-command.ts'
import { kvctlError } from '../failure.ts'

/** Declares `completion`. The program's command table is a parameter, because importing it would be circular. */
export const completionCommand = (line: CommandLine<KvctlContext>) =>
  defineKvctlCommand({
    usage: 'bash|zsh|fish',
    description: 'Completes commands and flags.',
    examples: [{ line: 'source <(kvctl completion bash)', about: 'In this shell' }],
    argsMax: 1,
    run: async ({ io }, { args: [shell = ''] }) => {
      if (!isCompletionShell(shell)) {
        const message = shell === '' ? 'no shell given' : `no completion for ${JSON.stringify(shell)}`
        throw kvctlError(message, `use one of: ${completionShells.join(', ')}`)
      }
      io.stdout.write(await renderCompletion(line, shell))
      return exitCode.done
    },
  })
