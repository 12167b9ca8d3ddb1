/** Writes the subnet file for programs that start containers, if its text has changed. */

import { type Net4, renderSubnetEnv } from '@cluster/subnet'
import { formatNet4 } from '@cluster/subnet/internal'
import type { FlannelEvents } from './events.ts'
import type { SubnetFile } from './subnet-file.ts'

/** The datagram size that every IPv4 host must accept (RFC 791). */
const mtuSmall = 576

/** The returned function writes the subnet file with a given MTU. Errors of the `SubnetFile` port are passed on. */
export function createSubnetFileWriter(
  file: Pick<SubnetFile, 'write'>,
  lease: { readonly network: Net4; readonly subnet: Net4; readonly ipMasq: boolean },
  events: Pick<FlannelEvents, 'mtuSmall' | 'subnetFileWritten'>,
) {
  let written: string | undefined
  return async (mtu: number, signal: AbortSignal) => {
    const text = renderSubnetEnv({ ...lease, mtu })
    if (text === written) return
    await file.write(text, signal)
    written = text
    if (mtu < mtuSmall) events.mtuSmall({ mtu })
    events.subnetFileWritten({ subnet: formatNet4(lease.subnet), mtu })
  }
}
