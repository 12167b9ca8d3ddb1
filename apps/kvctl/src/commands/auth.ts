/** The commands `auth enable` and `auth disable`, which turn etcd v2 authentication on and off. */

import type { CommandGroup } from '@cluster/cli'
import { defineAdminCommand } from '../admin-command.ts'
import type { KvctlContext } from '../command.ts'

export const auth: CommandGroup<KvctlContext> = {
  defaultSubcommand: 'help',
  subcommands: [
    defineAdminCommand('enable', 'Turn users and rights on', {
      description: 'Needs a user named root, who may do everything.',
      run: ({ auth, deadline }) => auth.enable(deadline()).then(() => ['Authentication Enabled']),
    }),
    defineAdminCommand('disable', 'Turn users and rights off', {
      run: ({ auth, deadline }) => auth.disable(deadline()).then(() => ['Authentication Disabled']),
    }),
  ],
}
