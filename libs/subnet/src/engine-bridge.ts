/** Whether a container engine gives its containers addresses that other machines cannot reach. */
import { formatNet4, type Net4, net4Contains, parseIp4 } from './ip-net.ts'

/** An address of a network device, as `ip` prints it: `172.17.0.1/16`. */
export type DeviceAddress = { readonly device: string; readonly address: string }

const dockerRemedy =
  'systemctl restart docker; if its bridge stays outside, "journalctl -u docker | grep overlay" says why'
const podmanRemedy = 'stop all containers, then: flanneld podman-opts --default -d /etc/containers/networks/podman.json'

/** The default bridge of each engine, and how to move it into the subnet. */
const remedies: ReadonlyMap<string, string> = new Map([
  ['docker0', dockerRemedy],
  ['podman0', podmanRemedy],
  ['cni-podman0', podmanRemedy],
])

/**
 * Finds an engine's default bridge outside this machine's subnet. Only one bridge can have the subnet, so there is no
 * problem if any bridge has it.
 */
export function findBridgeOutsideSubnet(
  subnet: Net4,
  addresses: readonly DeviceAddress[],
): { readonly message: string; readonly remedy: string } | undefined {
  const ipv4 = addresses.flatMap((one) => {
    const ip = parseIp4(one.address.replace(/\/\d+$/, ''))
    // The first address of the subnet belongs to the overlay's tunnel device.
    return ip === undefined ? [] : [{ ...one, isInside: ip !== subnet.ip && net4Contains(subnet, ip) }]
  })
  if (ipv4.some(({ isInside }) => isInside)) return undefined
  const [problem] = ipv4.flatMap(({ device, address }) => {
    const remedy = remedies.get(device)
    const message = `${device} has ${address}, outside ${formatNet4(subnet)}: other machines cannot reach its containers`
    return remedy === undefined ? [] : [{ message, remedy }]
  })
  return problem
}
