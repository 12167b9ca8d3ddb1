/** A bundle entry of its own, so that it is loaded only with `--ca-file`. */
export { defaultCrlFileForCa } from '@cluster/http'
