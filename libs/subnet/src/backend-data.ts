/** The `BackendData` of a lease. Field names match in any case, and the last one wins, as in the original flannel. */
import { isJsonObject } from '@cluster/go-text'
import type { JsonValue } from '@cluster/prelude'

/** The value of one field; `undefined` if the data lacks it or is no object. */
export const readBackendField = (data: JsonValue | undefined, name: string): JsonValue | undefined =>
  (isJsonObject(data) ? Object.entries(data) : []).findLast(([key]) => key.toLowerCase() === name.toLowerCase())?.[1]

/** The hardware address of a vxlan device in lower case; `undefined` unless it is a unicast address. */
export function readVtepMac(data: JsonValue | undefined): string | undefined {
  const mac = readBackendField(data, 'VtepMAC')
  return typeof mac === 'string' && isUnicastMac(mac) ? mac.toLowerCase() : undefined
}

const isUnicastMac = (text: string): boolean =>
  /^[0-9a-f][02468ace](:[0-9a-f]{2}){5}$/i.test(text) && !/^[0:]+$/.test(text)
