/** The commands `auth enable` and `auth disable`, which turn etcd v2 authentication on and off. */

import { defineAdminCommand } from '../admin-command.ts'
import { defineGroup } from '../define-command.ts'

export const auth = defineGroup([
  defineAdminCommand('enable', 'Turn users and rights on', {
    description: 'Needs a user named root, who may do everything.',
    run: ({ auth, deadline }) => auth.enable(deadline()).then(() => ['Authentication Enabled']),
  }),
  defineAdminCommand('disable', 'Turn users and rights off', {
    run: ({ auth, deadline }) => auth.disable(deadline()).then(() => ['Authentication Disabled']),
  }),
])
