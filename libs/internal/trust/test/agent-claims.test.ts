/** The fields that an agent writes outside the registry. For the others, see libs/internal/fleet/test/agent-claims.test.ts. */
import { parseLeaseAttributes } from '@cluster/subnet/internal'
import { expect, it } from 'vitest'
import { parseReport } from '../src/report.ts'

/** Each field has a class. The compiler refuses a table that lacks one. */
type Classes<Parse extends (text: string) => unknown> = Record<
  keyof NonNullable<ReturnType<Parse>>,
  'checked' | 'own' | 'shown' | 'unused'
>

it('every field of a trust report and of a lease is classified', () => {
  const report: Classes<typeof parseReport> = {
    text: 'checked',
    serial: 'checked',
    crlNumber: 'shown',
    hostName: 'own',
    lostAddress: 'shown',
  }
  const lease: Classes<typeof parseLeaseAttributes> = {
    publicIp: 'checked',
    publicIpv6: 'unused',
    backendType: 'checked',
    backendData: 'checked',
    backendV6Data: 'unused',
  }
  const value = { PublicIP: '10.0.0.2', PublicIPv6: '::1', BackendType: 'vxlan', BackendData: {}, BackendV6Data: {} }
  expect(Object.keys(parseReport('') ?? {}).sort()).toEqual(Object.keys(report).sort())
  expect(Object.keys(parseLeaseAttributes(JSON.stringify(value)) ?? {}).sort()).toEqual(Object.keys(lease).sort())
})
