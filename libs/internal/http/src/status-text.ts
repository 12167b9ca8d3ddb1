import { STATUS_CODES } from 'node:http'

/** The reason phrase of a status code, such as `Not Found`; empty for an unknown code. */
export const statusText = (status: number): string => STATUS_CODES[status] ?? ''
