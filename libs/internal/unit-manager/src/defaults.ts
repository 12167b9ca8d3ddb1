/** The directory of the unit files that the cluster installs on a machine, as in fleet. */
export const defaultUnitsDirectory = '/run/fleet/units'
