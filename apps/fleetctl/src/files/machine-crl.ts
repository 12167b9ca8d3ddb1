/** Apart from the rest of `@cluster/http`, for a start that reads no more than it needs. */
export { machineCrlFile } from '@cluster/http'
