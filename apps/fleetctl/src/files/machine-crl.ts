/** A bundle entry of its own, so that it is loaded only with `--ca-file`. */
export { machineCrlFile } from '@cluster/http'
