/**
 * The names of the commands. Without one, the daemon starts. The list is separate so that the daemon loads no command
 * code.
 */
export const commandNames = [
  'status',
  'check',
  'plan',
  'cleanup',
  'docker-opts',
  'podman-opts',
  'nspawn-opts',
  'completion',
  'help',
] as const
