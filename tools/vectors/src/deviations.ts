/**
 * Cases in which we deliberately differ from the original, and no policy setting reproduces the recording. Each passes
 * only if our answer differs in exactly these places. The list is printed with every run of its set.
 */
import { cloudConfigDeviations } from './sets/cloud-config-deviations.ts'
import { composeDeviations } from './sets/compose.ts'
import { etcdV3Deviations, etcdV3GatewayDeviations, laterDeviations } from './sets/etcd-v3-deviations.ts'
import { etcdctlV3Deviations } from './sets/etcdctl-v3.ts'
import type { Deviation } from './vector-set.ts'

export const deviations: readonly Deviation[] = [
  ...cloudConfigDeviations,
  ...composeDeviations,
  ...etcdctlV3Deviations,
  ...etcdV3Deviations,
  ...laterDeviations,
  ...etcdV3GatewayDeviations,
  {
    set: 'unit-values',
    case: 'known-options.json: [Mount]',
    reason: 'systemd 252 does expand specifiers in Type= of a mount: it says “Failed to resolve unit specifiers” of %z',
    outcome: [{ at: 'Type.specifiers', expected: false, actual: true }],
  },
  ...(
    [
      ['UF004 line without `=`', 'error', 'fleet refuses a unit for a line that systemd passes over'],
      ['UF014 comment inside a continued value: fleet reads it differently', 'info', 'only fleet 1.0 stumbles over it'],
      ['UF015 comment ends in a backslash: fleet drops the next line', 'info', 'only fleet 1.0 stumbles over it'],
      ['UF016 line of 2048 bytes or more: fleet may refuse it', 'info', 'only fleet 1.0 stumbles over it'],
      [
        'UF068 start limit can never be hit (RestartSec × Burst > Interval)',
        'info',
        'a service that is tried for ever, with a pause, is mostly meant so',
      ],
    ] as const
  ).map(([name, actual, reason]) => ({
    set: 'unit-syntax',
    case: `lint-examples.json: ${name}`,
    reason,
    outcome: [{ at: 'severity', expected: 'warning', actual }],
  })),
  ...['prefix 0', 'text in front', 'text behind'].map((name) => ({
    set: 'flannel-allocator',
    case: `lease-keys.json: ${name}`,
    reason: 'a key is a subnet as a whole, and not an empty prefix: such a key would block subnets for nobody',
    outcome: [
      { at: 'attrs_again', expected: '{"PublicIP":"192.0.2.7"}', actual: undefined },
      { at: 'key_again', expected: name === 'prefix 0' ? '10.5.34.0-0' : '10.5.34.0-24', actual: undefined },
      { at: 'subnet', expected: name === 'prefix 0' ? '10.5.34.0/0' : '10.5.34.0/24', actual: undefined },
      { at: 'ignored', expected: undefined, actual: true },
    ],
  })),
  {
    set: 'flannel-allocator',
    case: 'lease-keys.json: host bits in the key',
    reason: 'the subnet is the network that holds the address, as the kernel wants it; the key is kept beside it',
    outcome: [
      { at: 'key_again', expected: '10.5.34.7-24', actual: '10.5.34.0-24' },
      { at: 'subnet', expected: '10.5.34.7/24', actual: '10.5.34.0/24' },
    ],
  },
  {
    set: 'flannel-allocator',
    case: 'lease-keys.json: address earlier in the path',
    reason: 'the last part of the path is the key, as in the newer releases',
    outcome: [
      { at: 'key_again', expected: '10.1.2.0-24', actual: '10.5.34.0-24' },
      { at: 'subnet', expected: '10.1.2.0/24', actual: '10.5.34.0/24' },
    ],
  },
  {
    set: 'flannel-allocator',
    case: 'lease-keys.json: dual-stack key and payload',
    reason: 'IPv6 is read as the newer releases do; v0.9.1 sees the IPv4 half only',
    outcome: [
      {
        at: 'attrs_again',
        expected:
          '{"PublicIP":"192.0.2.7","BackendType":"vxlan","BackendData":{"VNI":1,"VtepMAC":"0a:58:0a:05:22:00"}}',
        actual:
          '{"PublicIP":"192.0.2.7","PublicIPv6":"2001:db8::7","BackendType":"vxlan",' +
          '"BackendData":{"VNI":1,"VtepMAC":"0a:58:0a:05:22:00"},"BackendV6Data":{"VNI":1,"VtepMAC":"0a:58:0a:05:22:01"}}',
      },
      { at: 'key_again', expected: '10.42.3.0-24', actual: '10.42.3.0-24&fc00:42:0:3::-64' },
      { at: 'ipv6_subnet', expected: undefined, actual: 'fc00:42:0:3::/64' },
    ],
  },
  ...(
    [
      [
        'drop-ins.json: bad drop-in',
        'names.web.service',
        true,
        undefined,
        'a drop-in with a bad line is refused with its file: podman leaves it out',
      ],
      ['search-path.json: folder named like a unit', 'exit', 1, 0, 'files are read by the caller, who meets no folder'],
      ...['references.json: ', 'releases.json: references: '].flatMap((file) => [
        [
          `${file}one bad file does not stop the others`,
          'names.web.service',
          undefined,
          true,
          'an unreadable file hides itself alone, and not its folder',
        ] as const,
        [
          `${file}user of a broken volume`,
          'names.web.service',
          true,
          undefined,
          'without its volume, a container would lose its data',
        ] as const,
      ]),
    ] as const
  ).map(([name, at, expected, actual, reason]) => ({
    set: 'quadlet',
    case: name,
    reason,
    outcome: [{ at, expected, actual }],
  })),
  ...(
    [
      ['names-and-install.json: kube and container with one base name', 'web.service'],
      ['names-and-install.json: two files with one service name', 'x.service'],
      ['releases.json: names-and-install: kube and container with one base name', 'web.service'],
    ] as const
  ).map(([name, service]) => ({
    set: 'quadlet',
    case: name,
    reason: 'two files that make the same service are refused: podman keeps one of them without a word',
    outcome: [
      { at: 'exit', expected: 0, actual: 1 },
      { at: `names.${service}`, expected: true, actual: undefined },
    ],
  })),
  {
    set: 'quadlet',
    case: 'names-and-install.json: name with a space',
    reason: 'systemd ignores a unit with a space in its name, so the file is refused',
    outcome: [
      { at: 'exit', expected: 0, actual: 1 },
      { at: 'names.my web.service', expected: true, actual: undefined },
    ],
  },
  {
    set: 'quadlet',
    case: 'search-path.json: dangling link',
    reason: 'files are read by the caller, who meets the link',
    outcome: [
      { at: 'exit', expected: 1, actual: 0 },
      { at: 'names.other.service', expected: undefined, actual: true },
    ],
  },
]
