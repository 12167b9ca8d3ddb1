// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the variables of Compose and systemd
/** What the keys of a Compose file become, and what is refused. */
import { describe, expect, it } from 'vitest'
import type { Service } from '../src/load/schema.ts'
import { convert, start, unitsOf } from './convert.ts'

/** A project whose service `a` has these lines from line 4 on. */
const withKeys = (...lines: readonly string[]): string =>
  `services:\n  a:\n    image: a\n${lines.map((line) => `    ${line}\n`).join('')}`

it.each<[string, ...string[]]>([
  [
    'user: "1:2"',
    'User=1:2',
    'Image=docker.io/library/a',
    'ContainerName=shop-a-1',
    'Network=shop-default.network:alias=a',
  ],
  [
    'ports: ["127.0.0.1:80:8080/udp", "[::1]:1-3:4-6", 443]',
    'PublishPort=127.0.0.1:80:8080/udp',
    'PublishPort=[::1]:1-3:4-6',
    'PublishPort=${PORT_TCP443}:443',
  ],
  ['ports: [80:80]', 'HealthCheck=none'],
  ['restart: unless-stopped', 'Restart=always', 'StartLimitIntervalSec=0'],
  ['restart: on-failure:3', 'Restart=on-failure', 'StartLimitBurst=4'],
  ['stop_grace_period: 2m', 'StopTimeout=120', 'TimeoutStopSec=180'],
  ['deploy: {resources: {limits: {memory: 1.5g, cpus: "0.5"}}}', 'Memory=1610612736', 'PodmanArgs=--cpus 0.5'],
  ['deploy: {placement: {constraints: [node.labels.disk == ssd]}}', 'MachineMetadata=disk=ssd'],
  [
    'x-fleet: {Backup: daily, HealthCheck: tcp, Conflicts: [b*, c*]}',
    'Backup=daily',
    'HealthCheck=tcp',
    'Conflicts=b*',
    'Conflicts=c*',
  ],
  [
    'x-fleet:\n      BackupCommand: sqlite3 $$DB ".backup /data/.fleet-copy/a.db"',
    'BackupCommand=sqlite3 $DB ".backup /data/.fleet-copy/a.db"',
  ],
  ['volumes: [/data]', 'Volume=shop_a_data:/data', 'Recover=no'],
  ['volumes: ["/srv/my media:/media:ro"]', 'Volume=/srv/my media:/media:ro', 'CreateHostPath="/srv/my media"'],
  ['volumes: [$PWD/db:/db]', 'Volume=./db:/db'],
  ['volumes: [{type: tmpfs, target: /t, tmpfs: {size: 1k, mode: 01777}}]', 'Tmpfs=/t:size=1024,mode=1777'],
  [
    'healthcheck: {test: [CMD, /check], interval: 1m, retries: 5, start_period: 1m}',
    'HealthCmd=CMD /check',
    'HealthInterval=disable',
    'ReadyTimeoutSec=360',
  ],
  [
    'healthcheck: {test: curl -f localhost}',
    'HealthCmd=["CMD-SHELL","curl -f localhost"]',
    'HealthCheck=exec /usr/bin/podman healthcheck run shop-a-1',
  ],
])('%s becomes %s', (keys, ...expected) => {
  expect(convert(withKeys(keys)).lines('shop-a.container')).toEqual(expect.arrayContaining(expected))
})

describe('the lines that a key adds', () => {
  const others = `  b: {image: b}
networks: {back: , named: {name: own}}
volumes: {data: , named: {name: own}, outer: {external: true}}
secrets: {s: {external: true}, named: {external: true, name: own}}
configs: {c: {content: a}}`
  const linesWith = (...keys: readonly string[]) =>
    convert(withKeys(...keys) + others, { Dockerfile: 'FROM scratch', 'conf/a': '' })
      .conversion?.files.find(({ path }) => /^shop-a@?\.container$/.test(path))
      ?.text.split('\n')
  const plain = linesWith() ?? []
  const check = 'HealthCheck=exec /usr/bin/podman healthcheck run shop-a-1'

  /** By key, and then by value. Lines are separated by `; `. */
  const rows: Record<Exclude<keyof Service, 'at' | 'image'>, Readonly<Record<string, string>>> = {
    annotations: { '{a: b}': 'Annotation=a=b' },
    build: { '.': '', '.\n    pull_policy: missing': '', '.\n    pull_policy: build': 'Image=shop-a.build' },
    cap_add: { '[NET_RAW, MKNOD]': 'AddCapability=NET_RAW; AddCapability=MKNOD' },
    cap_drop: { '[ALL]': 'DropCapability=ALL' },
    cgroup: { host: 'PodmanArgs=--cgroupns host' },
    command: { 'serve -v': 'Exec=serve -v' },
    configs: { '[{source: c, target: /etc/c}]': 'Volume=./shop-c.config:/etc/c:ro' },
    container_name: { own: 'ContainerName=own' },
    cpu_period: { 1000: 'PodmanArgs=--cpu-period 1000' },
    cpu_quota: { 2000: 'PodmanArgs=--cpu-quota 2000' },
    cpu_shares: { 512: 'PodmanArgs=--cpu-shares 512' },
    cpus: { 2: 'PodmanArgs=--cpus 2' },
    cpuset: { '0-1': 'PodmanArgs=--cpuset-cpus 0-1' },
    depends_on: {
      '[b]': 'Wants=shop-b.service; After=shop-b.service; StartAfter=shop-b.service',
      '{b: {condition: service_healthy}}': 'StartAfter=shop-b.service',
      '{b: {condition: service_completed_successfully}}': 'StartAfter=shop-b.service',
      '{absent: {required: false}}': '',
    },
    deploy: {
      '{resources: {limits: {pids: 9}, reservations: {memory: 1k}}}':
        'PidsLimit=9; PodmanArgs=--memory-reservation 1024',
      '{resources: {limits: {memory: 1k, cpus: 1}}}\n    mem_limit: 2k\n    cpus: 2':
        'Memory=1024; PodmanArgs=--cpus 1',
      '{replicas: 2}': 'ContainerName=shop-a-%i; Replicas=2; MaxUnavailable=100%',
      '{replicas: 0}': 'ContainerName=shop-a-%i; Replicas=0; MaxUnavailable=100%',
      '{placement: {constraints: [node.labels.a == 1, node.role == manager, node.labels.b==2, node.labels.c != 3]}}':
        'MachineMetadata=a=1; MachineMetadata=b=2',
    },
    device_cgroup_rules: { '["c 1:3 r"]': 'PodmanArgs=--device-cgroup-rule "c 1:3 r"' },
    devices: {
      '[/dev/a, {source: /dev/b, target: /dev/c, permissions: r}]': 'AddDevice=/dev/a; AddDevice=/dev/b:/dev/c:r',
    },
    dns: { '[10.0.0.1]': 'DNS=10.0.0.1' },
    dns_opt: { '[rotate]': 'DNSOption=rotate' },
    dns_search: { '[a.org]': 'DNSSearch=a.org' },
    entrypoint: { 'run -v': 'Entrypoint=["run","-v"]', '[]': 'Entrypoint=[""]' },
    environment: { '{A: b}': 'Environment=A=b' },
    extra_hosts: { '{db: "::1"}': 'AddHost=db:::1' },
    gpus: { all: 'AddDevice=nvidia.com/gpu=all' },
    group_add: { '[video]': 'GroupAdd=video' },
    healthcheck: {
      '{test: [CMD, a, b], interval: 10s, timeout: 20s}': `HealthCmd=["a","b"]; HealthInterval=disable; HealthTimeout=20s; ${check}; HealthIntervalSec=20`,
      '{test: [CMD, a]}': `HealthCmd=CMD a; HealthInterval=disable; ${check}; HealthIntervalSec=30`,
      '{test: [CMD, a], disable: true}': 'PodmanArgs=--no-healthcheck',
      '{test: [NONE]}': 'PodmanArgs=--no-healthcheck',
    },
    hostname: { own: 'HostName=own' },
    init: { true: 'RunInit=true', false: '' },
    ipc: { host: 'PodmanArgs=--ipc host' },
    labels: { '[a=b]': 'Label=a=b' },
    links: { '[b]': 'Wants=shop-b.service; After=shop-b.service; StartAfter=shop-b.service' },
    mac_address: { '"02:00:00:00:00:01"': 'PodmanArgs=--mac-address 02:00:00:00:00:01' },
    mem_limit: { '1m': 'Memory=1048576' },
    mem_reservation: { '1k': 'PodmanArgs=--memory-reservation 1024' },
    memswap_limit: { '1k': 'PodmanArgs=--memory-swap 1024' },
    network_mode: {
      host: 'Network=host',
      none: 'Network=none',
      'host\n    ports: [80:80]': 'Network=host',
      'service:b': 'Wants=shop-b.service; After=shop-b.service; Network=shop-b.container; StartAfter=shop-b.service',
    },
    networks: {
      '[back, named]': 'Network=shop-back.network:alias=a; Network=shop-named.network:alias=a',
      '{back: {aliases: [db], ipv4_address: 10.0.0.2}}': 'Network=shop-back.network:alias=a,alias=db,ip=10.0.0.2',
    },
    oom_kill_disable: { true: 'PodmanArgs=--oom-kill-disable' },
    oom_score_adj: { 500: 'PodmanArgs=--oom-score-adj 500' },
    pid: { host: 'PodmanArgs=--pid host' },
    pids_limit: { 9: 'PidsLimit=9' },
    platform: { 'linux/arm64': 'PodmanArgs=--platform linux/arm64' },
    ports: {
      '[53/udp, "127.0.0.1::80", "0:81"]':
        'PublishPort=${PORT_UDP53}:53/udp; PublishPort=127.0.0.1:${PORT_TCP80}:80; PublishPort=${PORT_TCP81}:81',
      '[{host_ip: 127.0.0.1, published: 5353, target: 53, protocol: udp}]': 'PublishPort=127.0.0.1:5353:53/udp',
      '[80]\n    scale: 2': 'ContainerName=shop-a-%i; PublishPort=${PORT_TCP80}:80; Replicas=2; MaxUnavailable=100%',
    },
    privileged: { true: 'PodmanArgs=--privileged', false: '' },
    pull_policy: { always: 'Pull=always', never: 'Pull=never', missing: '' },
    read_only: { true: 'ReadOnly=true', false: '' },
    restart: {
      no: '',
      always: 'StartLimitIntervalSec=0; Restart=always; RestartSec=1',
      'on-failure': 'StartLimitIntervalSec=0; Restart=on-failure; RestartSec=1',
    },
    scale: { 1: '' },
    secrets: {
      '[{source: s, target: pw}]': 'Secret=s,target=/run/secrets/pw; Secret=s',
      '[named]': 'Secret=own,target=/run/secrets/named; Secret=own',
    },
    security_opt: { '["no-new-privileges:true"]': 'PodmanArgs=--security-opt no-new-privileges=true' },
    shm_size: { '1k': 'ShmSize=1024' },
    stdin_open: { true: 'PodmanArgs=--interactive' },
    stop_grace_period: { '1500ms': 'StopTimeout=2; TimeoutStopSec=62' },
    stop_signal: { SIGINT: 'StopSignal=SIGINT' },
    sysctls: { '{net.core.somaxconn: 9}': 'PodmanArgs=--sysctl net.core.somaxconn=9' },
    tmpfs: { '[/t]': 'Tmpfs=/t' },
    tty: { true: 'PodmanArgs=--tty' },
    ulimits: { '{nofile: {soft: 1, hard: 2}, nproc: 3}': 'Ulimit=nofile=1:2; Ulimit=nproc=3:3' },
    user: { me: 'User=me' },
    userns_mode: { host: 'UserNS=host' },
    uts: { host: 'PodmanArgs=--uts host' },
    volumes: {
      '["data:/a", "named:/b:ro", "outer:/c"]': 'Volume=shop_data:/a; Volume=own:/b:ro; Volume=outer:/c',
      '["/srv/a:/a:z"]': 'Volume=/srv/a:/a:z; CreateHostPath=/srv/a',
      '["~/a:/a", "$HOME/b:/b"]':
        'Volume=/root/a:/a; Volume=/root/b:/b; CreateHostPath=/root/a; CreateHostPath=/root/b',
      '["/dev/a:/a", "/run/a.sock:/b"]': 'Volume=/dev/a:/a; Volume=/run/a.sock:/b',
      '["/run/docker.sock:/s"]': 'Wants=podman.socket; After=podman.socket; Volume=/run/podman/podman.sock:/s',
      '["./conf:/a:ro"]': 'Volume=./conf:/a:ro',
      '[{type: bind, source: ./conf, target: /a, read_only: true}]': 'Volume=./conf:/a:ro',
      '[{type: bind, source: /srv/a, target: /a, bind: {create_host_path: false}}]': 'Volume=/srv/a:/a',
    },
    working_dir: { '/app': 'WorkingDir=/app' },
    'x-fleet': {
      '{Recover: move}': 'Recover=move',
      '{Domain: "a.org:80 b.org:80"}':
        'PublishPort=${PORT_TCP80}:80; Domain=a.org:tcp80; Domain=b.org:tcp80; HealthCheck=tcp tcp80',
      '{Domain: a.org}\n    ports: [80]': 'PublishPort=${PORT_TCP80}:80; Domain=a.org:tcp80; HealthCheck=tcp tcp80',
      '{Domain: a.org}\n    ports: ["127.0.0.1:81:80"]':
        'PublishPort=127.0.0.1:81:80; PublishPort=${PORT_TCP80}:80; Domain=a.org:tcp80; HealthCheck=tcp tcp80',
      '{Domain: "a.org:80"}\n    network_mode: host':
        'Network=host; Port=tcp80:80; Domain=a.org:tcp80; HealthCheck=tcp tcp80',
    },
  }

  it.each(
    Object.entries(rows).flatMap(([key, values]) =>
      Object.entries(values).map(([value, lines]) => [`${key}: ${value}`, lines] as const),
    ),
  )('%j adds %j', (keys, lines) =>
    expect(
      linesWith(keys)
        ?.filter((line) => line !== '[Unit]' && !plain.includes(line))
        .join('; '),
    ).toBe(lines),
  )
})

it.each([
  ['default', '{}', 'NetworkName=shop_default'],
  ['back', '{name: own, internal: true}', 'NetworkName=own; Internal=true'],
  ['back', '{enable_ipv6: true, internal: false}', 'NetworkName=shop_back; IPv6=true'],
  [
    'back',
    '{driver: macvlan, driver_opts: {parent: eth0}}',
    'NetworkName=shop_back; Driver=macvlan; Options=parent=eth0',
  ],
  [
    'back',
    '{ipam: {config: [{subnet: 10.0.0.0/8, gateway: 10.0.0.1}]}}',
    'NetworkName=shop_back; Subnet=10.0.0.0/8; Gateway=10.0.0.1',
  ],
])('the network %s: %s becomes %s', (key, definition, lines) => {
  const converted = convert(`${withKeys(`networks: [${key}]`)}networks: {${key}: ${definition}}`)
  expect(converted.lines(`shop-${key}.network`).slice(1, -1).join('; ')).toBe(lines)
})

it.each([
  ['target: last', 'Target=last'],
  ['args: {A: b}', 'BuildArg=A=b'],
  ['labels: {a: b}', 'Label=a=b'],
  ['network: host', 'Network=host'],
  ['pull: true', 'Pull=always'],
  ['no_cache: true', 'PodmanArgs=--no-cache'],
  ['dockerfile: other', 'File=${FLEET_FILES}/other'],
])('a build with %s gets %s', (keys, line) =>
  expect(convert(`services: {a: {build: {${keys}}}}`, { Dockerfile: '', other: '' }).lines('shop-a.build')).toContain(
    line,
  ),
)

it.each([
  ['', 'shop-a.build'],
  ['pull_policy: missing', 'docker.io/library/a'],
  ['pull_policy: always', 'docker.io/library/a'],
])('a service with image, build and %j whose pull fails runs %s', (policy, image) => {
  const { lines } = convert(withKeys('build: .', policy), { Dockerfile: '' }, { unpullable: ['docker.io/library/a'] })
  expect(lines('shop-a.container')).toContain(`Image=${image}`)
})

it.each([
  ['data:/d', true],
  ['./d:/d', true],
  ['/srv/d:/d', true],
  ['data:/d:ro', false],
  ['./d:/d:ro', false],
  ['/srv/d:/d:ro', false],
  ['{type: tmpfs, target: /d}', false],
])('the mount %s holds data, so that the cluster does not restart its service: %s', (mount, isData) => {
  const { lines } = convert(`${withKeys('restart: always', `volumes: [${mount}]`)}volumes: {data: }`)
  expect([
    lines('shop-a.container').includes('Restart=always'),
    lines('shop-a.container').includes('Recover=no'),
  ]).toEqual([true, isData])
})

it('version, expose and x- keys have no effect and no warning', () =>
  expect(convert(`version: "3"\nx-a: 1\n${withKeys('expose: [80]', 'x-b: 1')}`)).toMatchObject({
    problems: [],
    conversion: { files: convert(withKeys()).conversion?.files.map(({ text }) => ({ text })) },
  }))

it.each([
  ['user: a', ['RemainAfterExit=yes', 'Recover=no']],
  ['restart: on-failure', ['RemainAfterExit=yes', 'Recover=no']],
  ['restart: no', ['RemainAfterExit=yes', 'Recover=no']],
  ['restart: on-failure:3', ['RemainAfterExit=yes', 'Recover=no']],
  ['restart: always', []],
  ['restart: unless-stopped', []],
  ['ports: [80:80]', []],
  ['ports: [80:80]\n    restart: no', ['Recover=no']],
  ['ports: [80:80]\n    restart: on-failure:3', ['Recover=no']],
  ['healthcheck: {test: check}', []],
  ['x-fleet: {HealthCheck: tcp}', []],
  ['x-fleet: {Port: "80"}', []],
  ['x-fleet: {Domain: "a.example.org:80"}', []],
  ['user: a\n  b: {image: b, depends_on: [a]}', ['RemainAfterExit=yes', 'Recover=no']],
  ['user: a\n  b: {image: b, depends_on: {a: {condition: service_healthy}}}', []],
])('a service with %j may finish, or is not started again, by %j', (keys, expected) => {
  const lines = convert(withKeys(keys)).lines('shop-a.container')
  expect(lines.filter((line) => /^(?:RemainAfterExit|Recover)=/.test(line))).toEqual(expected)
})

it.each([
  ['imgae: b', 'a has no key imgae; write image'],
  ...['extends', 'volumes_from', 'runtime', 'label_file', 'post_start', 'pre_stop'].map((key) => [
    `${key}: b`,
    `${key} is not supported`,
  ]),
  ...['secrets', 'ssh', 'additional_contexts'].map((key) => [`build: {${key}: [b]}`, `${key} is not supported`]),
  ['ports: ["127.0.0.1:53:53/udp"]\n    deploy: {replicas: 2}', 'cannot share a host port'],
  ['ports: [80-81:80-81]\n    scale: 2', 'cannot share a host port'],
  ['container_name: own\n    scale: 2', 'cannot have one container_name'],
  ['container_name: shop-b-1\n  b: {image: b}', 'has this name too'],
  ['volumes: [./d:/d]\n    scale: 2', 'all replicas would write'],
  ['volumes: [/srv/d:/d]\n    scale: 2', 'all replicas would write'],
  ...['../d:/d:ro', './d/../../d:/d', '{type: bind, source: .., target: /d}'].map((mount) => [
    `volumes: [${mount}]`,
    'outside the project',
  ]),
  ['env_file: ../vars', 'outside the project'],
  ['env_file: /etc/vars', 'outside the project'],
  ['build: ..\n    pull_policy: build', 'outside the project'],
  ['build: {dockerfile: ../Dockerfile}\n    pull_policy: build', 'outside the project'],
  ['volumes: [{type: bind, source: ./d, target: /d, bind: {create_host_path: false}}]', 'does not exist'],
  ['secrets: [s]', 'not among the top-level secrets'],
  ['configs: [c]', 'not among the top-level configs'],
  ['network_mode: host\n    networks: [default]', 'exclude each other'],
  ['x-fleet: {Domain: a.org}', 'needs a port'],
  ['x-fleet: {Domain: a.org}\n    ports: [80, 81]', 'needs a port'],
  ['x-fleet: {Domain: a.org}\n    ports: [53/udp]', 'needs a port'],
  ['x-fleet: {Domain: "a.org:65536"}', 'needs a port'],
  ['x-fleet: {Domain: "a.org:81"}\n    ports: ["81:80"]', 'takes the port of the container; write a.org:80;'],
  ['x-fleet: {Domain: "*.a.org:80"}', 'not a public host name'],
  ...['none', 'container:b', 'service:b\n  b: {image: b}'].map((mode) => [
    `x-fleet: {Domain: "a.org:80"}\n    network_mode: ${mode}`,
    'no network of its own',
  ]),
  ['deploy: {mode: global}', 'mode: global is not supported'],
  ['deploy: {replica: 2}', 'write replicas'],
  ['ports: [80:80]\n    scale: 2', 'cannot share a host port'],
  ['volumes: [/data]\n    scale: 2', 'all replicas would write'],
  ['scale: -1', 'a number from 0'],
  ['volumes: [/a/b, /a_b]', 'would get the same name'],
  ['security_opt: [seccomp:./a.json]', 'absolute path'],
  ['ports: [70000]', 'ports has an invalid value'],
  ['volumes: [../data:/data]', 'outside the project'],
  ['volumes: [data:/data]', 'the volume data is not defined'],
  ['networks: [back]', 'the network back is not defined'],
  ['env_file: absent.env', 'the env file absent.env cannot be read'],
  ['depends_on: [b]', 'there is no service b'],
  ['depends_on: [a]', 'a depends on itself'],
  ['command: sh -c "open', 'a quote that is not closed'],
  ['user: "a\\nPodmanArgs=--privileged"', 'control character'],
  ['hostname: ${A:?choose one}', 'A is required: choose one'],
  ['hostname: ${A', 'valid variable'],
  ['image: b', 'appears twice'],
  ['labels: *absent', 'no anchor'],
])('%s is refused at its line', (keys, text) => {
  const { errors } = convert(withKeys(keys))
  expect(errors).toEqual([expect.stringContaining(text)])
  expect(errors[0]).toMatch(/^compose.yaml:4: /)
})

it.each([
  ['networks: [back]', 'back', true],
  ['user: a', 'default', true],
  ['networks: [back, default]', 'back', false],
  ['network_mode: host', 'default', false],
])('a domain with %j and the internal network %s is refused: %s', (keys, network, isRefused) => {
  const service = withKeys(`x-fleet: {Domain: "a.org:80"}\n    ${keys}`)
  expect(convert(`${service}networks: {${network}: {internal: true}}`).errors).toEqual(
    isRefused ? [expect.stringContaining('networks are all internal')] : [],
  )
})

it.each([
  ['"127.0.0.1:81:80"', [expect.stringContaining('on all addresses of the machine, and not only on 127.0.0.1')]],
  ['"0.0.0.0:81:80"', []],
  ['"81:80", "127.0.0.1:91:90"', []],
])('a domain warns if it opens a port that the file restricts: %s', (ports, warnings) =>
  expect(convert(withKeys(`x-fleet: {Domain: "a.org:80"}\n    ports: [${ports}]`)).warnings).toEqual(warnings),
)

it('a saved image can be awaited as healthy only with a test in the file', () => {
  const errorsWith = (keys: object) =>
    convert(
      {
        services: {
          a: { image: 'oci:./image', ...keys },
          b: { image: 'b', depends_on: { a: { condition: 'service_healthy' } } },
        },
      },
      { 'image/index.json': '{}' },
    ).errors
  expect(errorsWith({})).toEqual([expect.stringContaining('ignores the HEALTHCHECK of an oci: image')])
  expect(errorsWith({ healthcheck: { test: 'check' } })).toEqual([])
})

it.each([
  ['include: [b.yaml]', 'include is not supported'],
  ['volumes: {v: {driver: rexray}}', 'volume drivers'],
  ['networks: {default: {driver: weave}}', 'network driver'],
  ['x-fleet: {Backup: daily}', 'belongs to a service'],
  ['x-a: &a [*a]', 'too large or too deep'],
  ['configs: {x/../../a: {content: a}}', 'cannot be the name of a config'],
  ['secrets: {../a: {external: true}}', 'cannot be the name of a secret'],
  ['networks: {a/b: {name: b}}', 'cannot be the name of a network'],
  ['volumes: {v: , ../a: {name: a, labels: [b=c]}}', 'cannot be the name of a volume'],
])('%s is refused at the top level', (text, message) =>
  expect(
    convert(`${withKeys('volumes: [v:/v]')}${text}${text.startsWith('volumes') ? '' : '\nvolumes: {v: }'}`).errors,
  ).toEqual([expect.stringContaining(message)]),
)

it.each([
  'logging: {driver: none}',
  'develop: {watch: []}',
  'deploy: {update_config: {order: start-first}}',
  'command: a && b',
  'domainname: a.org',
  'external_links: [b]',
  ...['restart_policy', 'rollback_config', 'endpoint_mode', 'labels'].map((key) => `deploy: {${key}: {}}`),
  ...['node.role == manager', 'node.hostname == a', 'node.labels.disk != ssd'].map(
    (rule) => `deploy: {placement: {constraints: [${rule}]}}`,
  ),
  'pull_policy: daily',
  'healthcheck: {interval: 1s}',
  'ports: [80:80]\n    network_mode: host',
])('%s gets a warning', (keys) =>
  expect(convert(withKeys(keys))).toMatchObject({
    errors: [],
    warnings: [expect.stringMatching(/^compose.yaml:4: .*ignore/)],
  }),
)

it.each([
  [{}, '', undefined, 'myshop'],
  [{}, 'name: own\n', undefined, 'own'],
  [{ '.env': 'COMPOSE_PROJECT_NAME=env' }, 'name: own\n', undefined, 'env'],
  [{}, 'name: own\n', 'flag', 'flag'],
])('the name from %j, %j and %j is %s', (files, top, name, expected) =>
  expect(convert(top + withKeys(), files, { directoryName: 'My Shop', name }).conversion?.files[0]?.path).toBe(
    `${expected}-a.container`,
  ),
)

it('an override merges variables by name and mounts by target, and replaces the command', () => {
  const base = withKeys('command: one', 'environment: [A=1, B=1]', 'volumes: [/a:/x]', 'ports: [80:80]')
  const override =
    'services:\n  a:\n    command: two\n    environment: {B: 2}\n    volumes: [/b:/x]\n    ports: !reset []\n    logging: {}'
  const { conversion, warnings } = convert(base, { 'compose.override.yaml': override })
  const started = start(conversion)
  expect(started).toMatchObject({ command: ['two'], environment: { A: '1', B: '2' } })
  expect([started.valuesOf('-v'), started.valuesOf('--publish')]).toEqual([['/b:/x'], []])
  expect(warnings).toEqual([expect.stringMatching(/^compose.override.yaml:7: /)])
})

it.each<[string, Record<string, string>, Parameters<typeof convert>[2], string]>([
  ['.env', {}, {}, 'env'],
  ['--env-file instead of .env', {}, { envFile: { path: 'other', text: 'A=flag' } }, 'flag'],
  ['no .env beside --env-file', {}, { envFile: { path: 'other', text: '' } }, 'unset'],
  ...[
    'compose.override.yaml',
    'compose.override.yml',
    'docker-compose.override.yaml',
    'docker-compose.override.yml',
  ].map((name): [string, Record<string, string>, object, string] => [
    name,
    { [name]: withKeys('user: override') },
    {},
    'override',
  ]),
  ['no override beside -f', { 'compose.override.yaml': withKeys('user: override') }, { isFileNamed: true }, 'env'],
  [
    'the last overlay after the override',
    { 'compose.override.yaml': withKeys('user: override') },
    { overrides: ['first', 'last'].map((path) => ({ path, text: withKeys(`user: ${path}`) })) },
    'last',
  ],
])('a project reads %s', (_, files, options, user) =>
  expect(
    convert(withKeys('user: ${A:-unset}'), { '.env': 'A=env', ...files }, options).lines('shop-a.container'),
  ).toContain(`User=${user}`),
)

it('a variable of the shell is not read', () =>
  expect(convert(withKeys('user: ${PATH:-unset}')).lines('shop-a.container')).toContain('User=unset'))

it('environment takes precedence over the env files, and a later file over an earlier one', () => {
  const yaml = withKeys('environment: {A: own}', 'env_file: [one, two, {path: absent, required: false}]')
  const { conversion } = convert(yaml, { one: 'A=1\nB=1\nC=1', two: 'A=2\nB=2' })
  expect(start(conversion).environment).toEqual({ A: 'own', B: '2', C: '1' })
})

it('a profile runs only if .env selects it', () => {
  const yaml = `${withKeys()}  b: {image: b, profiles: [other, debug]}`
  const names = (env: string) => [...unitsOf(convert(yaml, { '.env': env }).conversion).keys()]
  expect(names('')).not.toContain('shop-b.service')
  expect(names('COMPOSE_PROFILES=debugger')).not.toContain('shop-b.service')
  for (const profiles of ['x,debug', '*']) expect(names(`COMPOSE_PROFILES=${profiles}`)).toContain('shop-b.service')
})

it('replicas may all be down at once, because a reboot of their one machine takes them all', () =>
  expect(convert(withKeys('scale: 3')).lines('shop-a@.container')).toEqual(
    expect.arrayContaining(['ContainerName=shop-a-%i', 'Replicas=3', 'MaxUnavailable=100%']),
  ))

it("Docker's socket becomes podman's, with a warning about programs that replace containers", () => {
  const { lines, warnings } = convert(withKeys('volumes: [/var/run/docker.sock:/var/run/docker.sock]'))
  expect(lines('shop-a.container')).toEqual(
    expect.arrayContaining(['Wants=podman.socket', 'Volume=/run/podman/podman.sock:/var/run/docker.sock']),
  )
  expect(warnings).toEqual([expect.stringContaining('Watchtower')])
})

describe('the order of starts', () => {
  const { lines, warnings } = convert(`services:
    proxy: {image: a, depends_on: [web]}
    web: {image: a, healthcheck: {test: check}, depends_on: {migrate: {condition: service_completed_successfully}}}
    migrate: {image: a, restart: always, depends_on: {db: {condition: service_healthy}}}
    db: {image: a}`)
  const orderOf = (service: string) =>
    lines(`shop-${service}.container`).filter((line) => /^(?:Wants|After|Requires|StartAfter)=/.test(line))

  it('a job that others wait for is a oneshot, and the warning says that it runs after a reboot', () => {
    expect(lines('shop-migrate.container').filter((line) => /^(?:Type|Restart)=/.test(line))).toEqual(['Type=oneshot'])
    expect(orderOf('web')).toEqual(['StartAfter=shop-migrate.service'])
    expect(warnings[0]).toContain('after each reboot')
  })

  it('a service waits for what its dependency waits for, because systemd would start that at once', () =>
    expect(orderOf('proxy')).toEqual([
      'Wants=shop-web.service',
      'After=shop-web.service',
      'StartAfter=shop-migrate.service',
    ]))

  it.each(['depends_on: [b]', 'links: ["b:db"]', ...['network_mode', 'pid', 'ipc'].map((key) => `${key}: service:b`)])(
    'a service with %s starts after b',
    (keys) =>
      expect(convert(`${withKeys(keys)}  b: {image: b}`).lines('shop-a.container')).toEqual(
        expect.arrayContaining(['Wants=shop-b.service', 'After=shop-b.service']),
      ),
  )

  it("service_healthy without a test uses the image's check", () =>
    expect(lines('shop-db.container').filter((line) => /^Health(?:Cmd|Check)=/.test(line))).toEqual([
      'HealthCheck=exec /usr/bin/podman healthcheck run shop-db-1',
    ]))
})

describe('data', () => {
  const named = (service: string, volume: string) =>
    `services:\n  ${service}: {image: a, volumes: ["${volume}"]}\nvolumes: {data: }`
  const deployed = (volume: string) => ({ cluster: unitsOf(convert(named('db', volume)).conversion) })

  it('that the cluster does not have is listed as starting empty', () => {
    const yaml = withKeys('volumes: [data:/a, /b, ./c:/c, ./seeded:/d]').concat('volumes: {data: }')
    const listed = (options = {}) =>
      convert(yaml, { 'seeded/a': '' }, options).conversion?.newStorage.flatMap(({ name, isEmpty }) =>
        isEmpty ? name : [],
      )
    expect(listed()).toEqual(['shop_data', 'shop_a_b', './c'])
    expect(listed({ name: 'shop', ...deployed('data:/a') })).toEqual(['shop_a_b', './c'])
  })

  it.each([
    ['large', { sizeBytes: 5e9 }],
    ['private', { privateAt: 'postgres' }],
    ['unreadable', { kind: 'unusable', why: 'permission denied', remedy: 'chmod it' }],
  ])("of Docker's that is %s is refused, without advice to chmod", (_, entry) => {
    const { errors } = convert(
      withKeys('volumes: [./postgres:/db]'),
      { 'postgres/a': '', 'postgres/b': '' },
      { entries: { 'postgres/a': entry, 'postgres/b': entry } },
    )
    expect(errors).toEqual([expect.stringMatching(/^compose.yaml:4: (?!.*chmod).*absolute path.*MachineID/)])
  })

  it('in a named volume is found by a renamed service', () =>
    expect(convert(named('postgres', 'data:/d'), {}, deployed('data:/d')).conversion?.newStorage).toEqual([]))

  it('in an anonymous volume keeps its service from being renamed, until the volume has a name', () => {
    expect(convert(named('postgres', '/d'), {}, deployed('/d')).errors).toEqual([
      expect.stringContaining('"name: shop_db_d"'),
    ])
    const remedied = named('postgres', 'data:/d').replace('{data: }', '{data: {name: shop_db_d}}')
    expect(convert(remedied, {}, deployed('/d')).conversion?.newStorage).toEqual([])
  })

  it('keeps a renamed directory from starting beside it, until the file has a name', () => {
    const options = { ...deployed('data:/d'), directoryName: 'shop-main' }
    expect(convert(named('db', 'data:/d'), {}, options).errors).toEqual([expect.stringContaining('"name: shop"')])
    expect(convert(`name: shop\n${named('db', 'data:/d')}`, {}, options).conversion?.newStorage).toEqual([])
  })

  it.each([
    ['another image', named('db', 'data:/d').replace('image: ', '$&other-')],
    ['only absolute paths', named('db', '/srv/d:/d')],
  ])('does not stop a project with the same names of services and %s', (_, yaml) =>
    expect(convert(yaml, {}, { ...deployed('data:/d'), directoryName: 'wiki' }).errors).toEqual([]),
  )
})

it('an external network is that of another application, or else is created', () => {
  const yaml = withKeys('networks: [proxy]').concat('networks: {proxy: {external: true}}')
  const first = convert(yaml, {}, { name: 'first' })
  expect(first.lines('first-proxy.network')).toContain('NetworkName=proxy')
  expect(convert(yaml, {}, { cluster: unitsOf(first.conversion) }).lines('shop-a.container')).toContain(
    'Network=proxy:alias=a',
  )
})

it('an external volume keeps a project on the machine of the application that writes to it', () => {
  const yaml = (mount: string) => withKeys(`volumes: ["${mount}"]`).concat('volumes: {media: {external: true}}')
  const cluster = new Map(unitsOf(convert(yaml('media:/m'), {}, { name: 'first' }).conversion))
  const second = convert(yaml('media:/m'), {}, { cluster, name: 'second' })
  for (const [name, options] of unitsOf(second.conversion)) cluster.set(name, options)
  const peersOf = (name: string, mount: string) =>
    convert(yaml(mount), {}, { cluster, name })
      .lines(`${name}-a.container`)
      .filter((line) => line.startsWith('MachineOf='))
  expect([peersOf('first', 'media:/m'), peersOf('second', 'media:/m'), peersOf('third', 'media:/m:ro')]).toEqual([
    [],
    ['MachineOf=first-a.service'],
    ['MachineOf=first-a.service'],
  ])
  expect(convert(yaml('media:/m:ro')).conversion?.newStorage).toMatchObject([{ name: 'media' }])
})

it('a list or a quoted text may continue without indentation', () => {
  const { conversion } = convert(withKeys('command: [', '"one",', '"two"', ']', 'entrypoint: "a', 'b', 'c"', 'user: x'))
  expect(start(conversion)).toMatchObject({ command: ['one', 'two'], entrypoint: ['a', 'b', 'c'] })
})

describe('files', () => {
  it('a read-only directory shows what another service writes below it', () => {
    const { lines } = convert(`${withKeys('volumes: [./data:/d:ro]')}  b: {image: b, volumes: [./data/certs:/c]}`)
    expect(lines('shop-a.container')).toContain('Volume=./data/certs:/d/certs:ro')
  })

  it('no env file travels with a directory, whatever its name', () => {
    const files = { '.env': 'A=1', 'd/link': 'A=1', 'd/.envrc': 'x', 'd/off': 'B=2', 'd/site.yaml': 'other' }
    const { conversion } = convert(
      `${withKeys('volumes: [./d:/d:ro]')}  b: {image: b, profiles: [x], env_file: d/off}`,
      files,
    )
    expect(conversion?.shipped).toEqual(['d', 'd/site.yaml'])
  })

  it('secrets come from a file, a variable or the cluster, and a config is a file of the revision', () => {
    const top =
      'secrets: {f: {file: ./pw}, e: {environment: E}, x: {external: true}, gone: {file: gone}}\nconfigs: {c: {content: a=b}}'
    const { lines, secret, conversion, warnings } = convert(
      withKeys('secrets: [f, e, x, {source: gone, target: /g}]', 'configs: [c]') + top,
      { pw: 'one', '.env': 'E=two' },
    )
    expect(lines('shop-a.container')).toEqual(
      expect.arrayContaining([
        'Secret=f,target=/run/secrets/f',
        'Secret=x',
        'Secret=gone,target=/g',
        'Volume=./shop-c.config:/c:ro',
      ]),
    )
    expect([[...(conversion?.secrets.keys() ?? [])].map(secret), lines('shop-c.config')]).toEqual([
      ['one', 'two'],
      ['a=b'],
    ])
    expect(warnings).toEqual([expect.stringContaining('fleetctl secret set shop/gone')])
  })

  it.each([
    ['its mode', 'k', { privateAt: 'key' }],
    ['a PEM key', '-----BEGIN EC PRIVATE KEY-----\nMHcCAQEE\n', {}],
    ['an age key', `AGE-SECRET-KEY-1${'A'.repeat(58)}`, {}],
    ['a PuTTY key', 'PuTTY-User-Key-File-3: ssh-ed25519\n', {}],
  ])('a mounted env file or private file becomes a secret: private by %s', (_, key, entry) => {
    const { conversion } = convert(
      withKeys('volumes: [./.env:/app/.env, ./key:/key:ro]'),
      { '.env': 'A=1', key },
      { entries: { key: entry } },
    )
    expect([[...(conversion?.secrets.keys() ?? [])], conversion?.shipped]).toEqual([['env.file', 'key.file'], []])
  })

  it('a container names the secret of its build arguments, so that a new value restarts it', () => {
    const { lines } = convert('services: {a: {build: {args: [A]}}}', { Dockerfile: 'FROM a', '.env': 'A=1' })
    expect(lines('shop-a.container')).toContain('Secret=a.build.env')
  })

  it("a build has only its local tag, by which the project's other services and builds find it", () => {
    const { lines } = convert(
      `services:
        db: {image: postgres, build: db, pull_policy: build}
        job: {image: "postgres:latest"}
        app: {build: {context: app, tags: [ghcr.io/a/b]}}`,
      { 'db/Dockerfile': 'FROM postgres', 'app/Dockerfile': 'FROM postgres' },
    )
    const namesIn = (file: string) => lines(file).filter((line) => /^Image|build-context/.test(line))
    expect(['shop-db.build', 'shop-job.container', 'shop-app.build'].map(namesIn)).toEqual([
      ['ImageTag=localhost/shop-db', 'PodmanArgs=--build-context postgres=docker-image://docker.io/library/postgres'],
      ['Image=shop-db.build'],
      ['ImageTag=localhost/shop-app', 'PodmanArgs=--build-context postgres=docker-image://localhost/shop-db'],
    ])
  })

  it('a new value of an argument of a base reaches the builds that start from it, and their containers', () => {
    const { lines } = convert('services: {a: {build: a}, base: {build: {context: base, args: [A], tags: [mybase]}}}', {
      'a/Dockerfile': 'FROM mybase',
      'base/Dockerfile': 'FROM a',
      '.env': 'A=1',
    })
    for (const file of ['shop-base.build', 'shop-a.build', 'shop-a.container'])
      expect(lines(file)).toContain('Secret=base.build.env')
  })

  it.each(['localhost/shop-api', 'shop-api'])("a service with the image %s runs another service's build", (image) => {
    const { lines } = convert(`services: {api: {build: .}, job: {image: ${image}}}`, { Dockerfile: 'FROM a' })
    expect(lines('shop-job.container')).toContain('Image=shop-api.build')
  })

  it('a build gets its context without ignored files, env files and secrets, and the registry of its base images', () => {
    const files = {
      Dockerfile: 'ARG V=20\nFROM node:${V} AS deps\nFROM ghcr.io/a/b\nCOPY --from=deps /a /a\n',
      '.dockerignore': '**/node_modules\ndocs\n!docs/keep\n!.npmrc\n',
      ...Object.fromEntries(
        ['.npmrc', '.env', 'vars', 'pw', 'src/a.js', 'src/node_modules/x', 'docs/keep', 'docs/drop', '.git/HEAD'].map(
          (path) => [path, ''],
        ),
      ),
    }
    const { conversion, lines } = convert('services: {a: {build: ., env_file: vars}}\nsecrets: {s: {file: pw}}', files)
    expect(conversion?.shipped).toEqual(['', '.dockerignore', '.npmrc', 'Dockerfile', 'docs/keep', 'src', 'src/a.js'])
    expect(lines('shop-a.build').filter((line) => line.includes('build-context'))).toEqual([
      'PodmanArgs=--build-context node:20=docker-image://docker.io/library/node:20',
    ])
  })
})

it('a merge key may have its tag, as yq writes it, and no other tag throws', () => {
  const keys = ['!!merge <<: *base', 'labels: {a: !!merge <<, b: !!timestamp x, c: !!binary aGk=}']
  expect(convert(`x-base: &base {user: me}\n${withKeys(...keys)}`).lines('shop-a.container')).toEqual(
    expect.arrayContaining(['User=me', 'Label=c=hi']),
  )
})

describe('a small project that expands to more than 4 MiB is refused', () => {
  const long = 'x'.repeat(50_000)
  const times = (item: (index: number) => string): string => Array.from({ length: 100 }, (_, at) => item(at)).join()
  const services = (keys: string): string => `services: {${times((at) => `s${at}: {image: a, ${keys}}`)}}`
  it.each<[string, string, Record<string, string>?]>([
    ['aliases of a text', `x-a: &a ${long}\n${withKeys(`command: [${times(() => '*a')}]`)}`],
    ['aliases of a key', `x-a: &a {? ${long} : }\n${services('labels: *a')}`],
    ['a variable', withKeys(`command: [${times(() => '$A')}]`), { '.env': `A=${long}` }],
    ['an inherited variable', services('environment: [A]'), { '.env': `A=${long}` }],
    ['variables in .env', withKeys(), { '.env': `A=${long}\n${times((at) => `B${at}=$A\n`).replaceAll(',', '')}` }],
    ['an env file', services('env_file: vars'), { vars: `# ${long}` }],
    ['a config', `${services('configs: [c]')}\nconfigs: {c: {content: ${long}}}`],
    ['a secret', `${services('secrets: [s]')}\nsecrets: {s: {environment: A}}`, { '.env': `A=${long}` }],
    ['a network', `${services('')}\nnetworks: {default: {labels: {a: ${long}}}}`],
  ])('by %s', (_, yaml, files) =>
    expect(convert(yaml, files).errors).toEqual([expect.stringContaining('more than 4 MiB')]),
  )
})

it('aliases cannot make more than 500 services', () => {
  const yaml = `x-a: &a {image: a}\nservices: {${Array.from({ length: 501 }, (_, at) => `s${at}: *a`)}}`
  expect(convert(yaml).errors).toEqual([expect.stringContaining('more than 500 services')])
})

describe('a renamed directory is refused', () => {
  const yaml = (keys: string) => `services: {db: {${keys}}, web: {image: web}}\nvolumes: {data: }`
  const cluster = unitsOf(convert(yaml('image: "a.org/db:1", volumes: ["data:/d"]')).conversion)

  it.each([
    'image: "a.org/db:2", volumes: ["data:/d"]',
    'image: "b.org/me/db@sha256:00", volumes: ["data:/d"]',
    'build: ., volumes: ["data:/d"]',
    'image: db, volumes: ["./d:/d"]',
    'image: db, volumes: ["/etc/a:/a:ro", /d]',
  ])('also if its service now has %s', (keys) =>
    expect(convert(yaml(keys), { Dockerfile: '' }, { cluster, directoryName: 'shop-main' }).errors).toEqual([
      expect.stringContaining('would not find its data'),
    ]),
  )
})

it.each([
  ['data:/d', 'data: {driver_opts: {type: nfs, device: ":/a"}}'],
  ['data:/d', 'data: {driver_opts: {type: none, o: bind, device: ./d}}'],
  ['data:/d', 'data: {external: true}'],
  ['{type: volume, source: data, target: /d, volume: {subpath: a}}', 'data: '],
  ['"/etc/a:/a:ro", "~/d:/d"', 'data: '],
])('replicas may not share the mounts %s with %s', (mounts, volume) =>
  expect(convert(`${withKeys(`volumes: [${mounts}]`, 'scale: 2')}volumes: {${volume}}`).errors).toEqual([
    expect.stringContaining('all replicas would write'),
  ]),
)

it.each([
  ['{external: {name: old}}', 'old'],
  ['{external: true, name: old}', 'old'],
  ['{external: false}', 'shop_data'],
])('the volume data: %s is called %s, as under Compose', (definition, name) =>
  expect(
    convert(`${withKeys('volumes: [data:/d]')}volumes: {data: ${definition}}`).lines('shop-a.container'),
  ).toContain(`Volume=${name}:/d`),
)

it('a volume with options keeps its name and gets every option', () => {
  const volumes = 'volumes: {data: {driver_opts: {type: nfs, device: ":/a", o: addr=nas}}}'
  const { lines } = convert(withKeys('volumes: [data:/d]') + volumes)
  expect(lines('shop-a.container')).toContain('Volume=shop-data.volume:/d')
  expect(lines('shop-data.volume').slice(1, -1)).toEqual([
    'VolumeName=shop_data',
    ...['type=nfs', 'device=:/a', 'o=addr=nas'].map((option) => `PodmanArgs=--opt ${option}`),
  ])
})

it.each([
  ['a check of its own', '{image: b, healthcheck: {test: check}, depends_on: {c: {condition: service_healthy}}}', 'c'],
  [
    'a dependency in between',
    '{image: b, depends_on: [d]}\n  d: {image: d, depends_on: {c: {condition: service_healthy}}}',
    'c',
  ],
  ['replicas', '{image: b, healthcheck: {test: check}, scale: 2}', 'b@'],
])('a service whose dependency has %s waits for it on any machine', (_, b, awaited) =>
  expect(convert(`${withKeys('depends_on: [b]')}  c: {image: c}\n  b: ${b}`).lines('shop-a.container')).toContain(
    `StartAfter=shop-${awaited}.service`,
  ),
)

it('a migration does not run again whenever a service that only depends on it starts', () => {
  const others = '  b: {image: b}\n  c: {image: c, depends_on: {b: {condition: service_completed_successfully}}}'
  const lines = convert(withKeys('depends_on: [b]') + others).lines('shop-a.container')
  expect(lines.filter((line) => line.endsWith('=shop-b.service'))).toEqual(['StartAfter=shop-b.service'])
})

it.each(['{disable: true}', '{test: [NONE]}'])(
  'a service with the healthcheck %s cannot be awaited as healthy',
  (check) =>
    expect(
      convert(`${withKeys(`healthcheck: ${check}`)}  b: {image: b, depends_on: {a: {condition: service_healthy}}}`)
        .errors,
    ).toEqual([expect.stringContaining('the health check of a is disabled')]),
)

it.each([
  ['ports: ["127.0.0.1:81:80", 53/udp]', ['127.0.0.1:81:80', '53/udp']],
  ['x-fleet: {Domain: "a.org:80"}', ['80']],
  ['network_mode: host', ['all ports']],
])('a service with %s is listed as opening %j', (keys, ports) =>
  expect(convert(withKeys(keys)).conversion?.publishedPorts.map(({ port }) => port)).toEqual(ports),
)
