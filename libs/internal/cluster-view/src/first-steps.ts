/** The guides of the overview. They are apart from the others, because the first screen has a size budget. */
export const firstSteps = {
  firstUnit: {
    title: 'Start your first unit',
    text: 'A unit is an ordinary systemd unit file. The cluster chooses a machine for it, and moves it if that machine is lost.',
    command: 'fleetctl start hello.service',
  },
  secondMachine: {
    title: 'Add a second machine',
    text: 'With one machine, units have nowhere to move. This command prints a line to paste on the new machine.',
    command: 'fleetctl token create',
  },
} as const
