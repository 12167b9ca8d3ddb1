/** fleetd's default locations on a machine, which fleetd and its clients must agree on. */

/** fleetd's API socket. */
export const defaultEndpoint = 'unix:///var/run/fleet.sock'

/** The store on this machine: the first address that fleetd tries without `etcd_servers`. */
export const defaultStoreEndpoint = 'http://127.0.0.1:2379'

/** The directory for what must survive a reboot: the machine ID, certificates and the store. */
export const defaultStateDirectory = '/var/lib/fleet'

/** fleetd's configuration file. */
export const defaultConfigFile = '/etc/fleet/fleet.conf'

/** The directory of state and logs when fleetd runs units without systemd. */
export const defaultSupervisorDirectory = '/run/fleet/process'

/** Run on a copy of a machine: stops fleetd, removes the original's keys, and writes a new machine ID. */
export const newMachineIdCommand = `systemctl disable --now fleetd.socket fleetd && rm -rf ${defaultStateDirectory}/trust && sed -i /^machine_id/d ${defaultConfigFile} && systemd-id128 new > /etc/machine-id`

/** The size limit of a secret's value. */
export const secretBytesMax = 64 * 1024

/** The label with which an operator sets the address at which others reach a machine. */
export const addressLabel = 'fleet.address'
