/** flannel's default locations, which the daemons and the command lines must agree on. */

/** The prefix of the network's keys in the store. */
export const defaultNetworkPrefix = '/coreos.com/network'

/** The file that tells container engines this machine's subnet. */
export const defaultSubnetFile = '/run/flannel/subnet.env'
