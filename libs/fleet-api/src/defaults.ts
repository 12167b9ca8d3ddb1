/** fleetd's default locations on a machine, which fleetd and its clients must agree on. */

/** fleetd's API socket. */
export const defaultEndpoint = 'unix:///var/run/fleet.sock'

/** fleetd's configuration file. */
export const defaultConfigFile = '/etc/fleet/fleet.conf'

/** The directory of state and logs when fleetd runs units without systemd. */
export const defaultSupervisorDirectory = '/run/fleet/process'
