import { isIP } from 'node:net'

/** Whether the text is an IPv4 or IPv6 address, without brackets and port. */
export const isIpAddress = (text: string): boolean => isIP(text) !== 0
