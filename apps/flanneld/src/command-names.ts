/** flanneld's subcommand names, in a file of their own so that the daemon loads no command code. */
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
