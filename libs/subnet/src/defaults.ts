/** flannel's defaults, which the daemons and the command lines must agree on. */

/** The prefix of the network's keys in the store. */
export const defaultNetworkPrefix = '/coreos.com/network'

/** The file that tells container engines this machine's subnet. */
export const defaultSubnetFile = '/run/flannel/subnet.env'

/** The defaults that `FlannelConfig` shares with flanneld's flags, which are parsed before the service is loaded. */
export const flannelDefaults = { masquerade: false, forward: true, renewMarginMinutes: 60, filterIntervalMs: 5000 }
