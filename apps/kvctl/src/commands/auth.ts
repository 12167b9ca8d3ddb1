/** The commands `auth enable` and `auth disable`, which turn etcd v2 authentication on and off. */

import type { CommandGroup } from '@cluster/cli'
import { adminCommand } from '../admin-command.ts'
import type { Context } from '../command.ts'

export const auth: CommandGroup<Context> = {
  defaultSubcommand: 'help',
  subcommands: [
    adminCommand('enable', 'Turn users and rights on', {
      description: 'Needs a user named root, who may do everything.',
      run: ({ auth, deadline }) => auth.enable(deadline()).then(() => ['Authentication Enabled']),
    }),
    adminCommand('disable', 'Turn users and rights off', {
      run: ({ auth, deadline }) => auth.disable(deadline()).then(() => ['Authentication Disabled']),
    }),
  ],
}
