/** Writes the subnet file for programs that start containers, if its text has changed. */
import { formatNet4, type Net4, renderSubnetEnv } from '@cluster/subnet'
import type { FlannelEvents } from './events.ts'
import type { SubnetFile } from './subnet-file.ts'

/** The datagram size that every IPv4 host must accept (RFC 791). */
const mtuSmall = 576

/** Writes the subnet file with this MTU. Errors of the `SubnetFile` port are passed on. */
export type SubnetFileWriter = (mtu: number, signal: AbortSignal) => Promise<void>

export function createSubnetFileWriter(
  file: Pick<SubnetFile, 'write'>,
  lease: { readonly network: Net4; readonly subnet: Net4; readonly ipMasq: boolean },
  events: Pick<FlannelEvents, 'mtuSmall' | 'subnetFileWritten'>,
): SubnetFileWriter {
  let written: string | undefined
  return async (mtu, signal) => {
    const text = renderSubnetEnv({ ...lease, mtu })
    if (text === written) return
    await file.write(text, signal)
    written = text
    if (mtu < mtuSmall) events.mtuSmall({ mtu })
    events.subnetFileWritten({ subnet: formatNet4(lease.subnet), mtu })
  }
}
