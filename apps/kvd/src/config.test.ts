import { describe, expect, it } from 'vitest'
import { parseKvdConfig } from './config.ts'
import { readFlags } from './flags.ts'

function config(...argv: readonly string[]) {
  const outcome = readFlags(argv, {}, '')
  if (outcome.kind !== 'run') throw new Error(`${argv.join(' ')}: ${outcome.kind}`)
  return parseKvdConfig(outcome.settings, (directory) => directory === 'used')
}

const urls = ['--listen-client-urls', 'https://127.0.0.1:1', '--advertise-client-urls', 'https://127.0.0.1:1']

describe('a configuration', () => {
  it('has etcd’s defaults', () =>
    expect(config()).toEqual({
      ok: true,
      value: {
        name: 'default',
        dataDirectory: 'default.etcd',
        snapshotCount: 10_000,
        snapshotsMax: 5,
        heartbeatMs: 100,
        electionTimeoutMs: 1000,
        listenClientUrls: ['http://localhost:2379', 'http://localhost:4001'],
        advertiseClientUrls: ['http://localhost:2379', 'http://localhost:4001'],
        peerUrls: ['http://localhost:2380', 'http://localhost:7001'],
        clusterToken: 'etcd-cluster',
        source: { kind: 'list', members: [['http://localhost:2380', 'http://localhost:7001']] },
        intent: 'found',
        proxy: {
          isReadOnly: false,
          failureWaitMs: 5000,
          refreshMs: 30_000,
          dialTimeoutMs: 1000,
          writeTimeoutMs: 5000,
          readTimeoutMs: 0,
        },
        listenPeerUrls: [],
        peerTls: {
          certFile: undefined,
          keyFile: undefined,
          trustedCaFile: undefined,
          isClientCertRequired: false,
          isAuto: false,
          allowedCommonNames: [],
          allowedHostnames: [],
        },
        corsOrigins: [],
        hostWhitelist: [],
        tls: {
          certFile: undefined,
          keyFile: undefined,
          trustedCaFile: undefined,
          isClientCertRequired: false,
          isAuto: false,
          allowedHostnames: [],
        },
        tlsProtocol: { minVersion: 'TLSv1.2' },
        servesV2: true,
        servesGateway: true,
        allowsAnonymousV2Writes: false,
        v3: {
          tokenTtlMs: 300_000,
          requestBytesMax: 1_572_864,
          txnOperationsMax: 128,
          progressNotifyMs: 600_000,
          metrics: 'basic',
        },
        listenClientHttpUrls: [],
        listenMetricsUrls: [],
        isDebug: false,
        logFormat: 'etcd',
        isForcedNewCluster: false,
        resetRootPasswordFile: '',
        isStrictReconfiguration: false,
        warnings: ['no data-dir provided, using default data-dir ./default.etcd'],
      },
    }))

  it('names the data directory after the member, and puts the name into the default list', () =>
    expect(config('--name', 'n1')).toMatchObject({ ok: true, value: { name: 'n1', dataDirectory: 'n1.etcd' } }))

  it('takes a snapshot count of 0 for the default', () =>
    expect(config('--snapshot-count', '0')).toMatchObject({ value: { snapshotCount: 10_000 } }))

  it('reads ca-file as trusted-ca-file with client-cert-auth', () =>
    expect(config(...urls, '--cert-file', 'c', '--key-file', 'k', '--ca-file', 'a')).toMatchObject({
      value: { tls: { trustedCaFile: 'a', isClientCertRequired: true } },
    }))

  it('of several members has them all, and listens for the others', () => {
    const all = 'default=http://h:1,b=http://h:2,c=http://h:3,b=http://h:4'
    const own = ['--initial-advertise-peer-urls', 'http://h:1', '--listen-peer-urls', 'http://0.0.0.0:1']
    expect(config('--initial-cluster', all, ...own)).toMatchObject({
      value: {
        peerUrls: ['http://h:1'],
        source: { members: [['http://h:1'], ['http://h:2', 'http://h:4'], ['http://h:3']] },
        listenPeerUrls: ['http://0.0.0.0:1'],
        warnings: [
          expect.stringContaining('data-dir'),
          expect.stringMatching(/reach the peer URLs without a certificate/),
        ],
      },
    })
  })

  it('of a proxy needs no place in the list, advertises nothing, and opens no peer port', () =>
    expect(
      config(
        '--proxy',
        'readonly',
        '--initial-cluster',
        'a=http://h:1,b=http://h:2',
        '--listen-client-urls',
        'http://h:3',
      ),
    ).toMatchObject({
      value: { intent: 'proxy', proxy: { isReadOnly: true }, listenPeerUrls: [] },
    }))

  it('of a member that has a log may have a list that is out of date', () =>
    expect(config('--data-dir', 'used', '--initial-cluster', 'a=http://h:1,b=http://h:2').ok).toBe(true))

  it.each([
    [
      ['--initial-cluster', 'b=http://localhost:2380'],
      `couldn't find local name "default" in the initial cluster configuration`,
    ],
    [
      ['--initial-cluster', 'default=http://h:1', '--initial-advertise-peer-urls', 'http://h:2'],
      '--initial-cluster must include default=http://h:2 given --initial-advertise-peer-urls=http://h:2',
    ],
    [
      ['--initial-cluster', 'default=http://h:1,default=http://h:1'],
      'initial cluster default=http://h:1,default=http://h:1 has duplicate url',
    ],
    [
      [
        '--initial-cluster',
        'default=https://h:1,b=http://h:2',
        '--initial-advertise-peer-urls',
        'https://h:1',
        '--listen-peer-urls',
        'https://h:1',
      ],
      'an https URL in -listen-peer-urls needs -peer-cert-file and -peer-key-file',
    ],
    [
      ['--initial-cluster-state', 'existing'],
      '-initial-cluster-state existing needs the other members in -initial-cluster',
    ],
    [['--initial-cluster-state', 'old'], '-initial-cluster-state old must be new or existing'],
    [['--proxy', 'on', '--initial-cluster', 'a=h:1'], '-initial-cluster: parse "h:1": missing protocol scheme'],
    [['--proxy', 'maybe'], '-proxy maybe must be off, on or readonly'],
    [
      ['--discovery', 'http://h/new?size=3'],
      '-discovery must be http://HOST/PATH or https://HOST/PATH, without a password or a query',
    ],
    [['--discovery-proxy', 'socks5://h:1'], '-discovery-proxy must be http://HOST:PORT, without a password'],
    [['--discovery-fallback', 'wait'], '-discovery-fallback wait must be proxy or exit'],
    [
      ['--discovery', 'http://h/x', '--discovery-srv', 'd'],
      'multiple discovery or bootstrap flags are set. Choose one of "initial-cluster", "discovery" or "discovery-srv"',
    ],
    [
      ['--heartbeat-interval', '300'],
      '-election-timeout[1000ms] should be at least as 5 times as -heartbeat-interval[300ms]',
    ],
    [['--election-timeout', '60000'], '-election-timeout[60000ms] is too long, and should be set less than 50000ms'],
    [
      ['--listen-client-urls', 'http://h:1'],
      '-advertise-client-urls is required when -listen-client-urls is set explicitly',
    ],
    [urls, 'an https URL in -listen-client-urls needs -cert-file and -key-file'],
    [
      [...urls, '--cert-file', 'c', '--key-file', 'k', '--client-cert-auth'],
      '-client-cert-auth needs -trusted-ca-file',
    ],
    [
      ['--wal-dir', '/w'],
      '-wal-dir cannot be used: the log is part of the data directory; leave the flag out, or move -data-dir',
    ],
    [['--log-format', 'xml'], '-log-format xml must be one of etcd, text, json, journal'],
    [['--client-crl-file', 'r'], '-client-crl-file needs -client-cert-auth'],
    [['--peer-crl-file', 'r'], '-peer-crl-file needs -peer-client-cert-auth'],
  ])('%j is refused: %s', (argv, error) => expect(config(...argv)).toEqual({ ok: false, error }))

  it('says what has no effect', () => {
    const found = config('--data-dir', 'd', '--peer-cert-file', 'c', '--cert-file', 'c', '--enable-pprof')
    expect(found).toMatchObject({
      value: {
        warnings: [
          'The scheme of client url http://localhost:2379 is HTTP while key/cert files are presented. Ignored key/cert files.',
          'The scheme of client url http://localhost:4001 is HTTP while key/cert files are presented. Ignored key/cert files.',
          '-peer-cert-file has no effect on a single member',
          '-enable-pprof has no effect: metrics are at /metrics',
        ],
      },
    })
  })

  const clientsAt = (list: string) =>
    `--listen-client-urls ${list} --advertise-client-urls ${list} --cert-file c --key-file k`
  const peersAt = (list: string) => `--listen-peer-urls ${list} --peer-cert-file c --peer-key-file k`
  const [plain, secure] = ['http://127.0.0.1:1', 'https://127.0.0.1:2']
  const configOf = (flags: string) => config('--data-dir', 'd', ...flags.split(' '))

  it.each([
    [`${peersAt(plain)} --peer-client-cert-auth --peer-trusted-ca-file a`, `cannot protect ${plain}: use https`],
    [`${peersAt(`${secure},${plain}`)} --peer-ca-file a`, `cannot protect ${plain}: use https`],
    [`${peersAt(secure)} --peer-client-cert-auth`, 'needs -peer-trusted-ca-file'],
    [`--listen-peer-urls ${secure} --peer-auto-tls --peer-client-cert-auth`, 'needs -peer-trusted-ca-file'],
  ])('refuses a peer port that would be open although certificates are demanded: %s', (flags, error) =>
    expect(configOf(flags)).toEqual({ ok: false, error: expect.stringContaining(`-peer-client-cert-auth ${error}`) }),
  )

  it.each([
    [`${clientsAt(secure)} --trusted-ca-file a --client-cert-auth=false`, secure, '-client-cert-auth is false'],
    [
      `${peersAt(secure)} --peer-trusted-ca-file a --peer-client-cert-auth=false`,
      secure,
      '-peer-client-cert-auth is false',
    ],
    [`${peersAt(plain)} --peer-trusted-ca-file a`, plain, 'no effect without https'],
    [`${clientsAt(plain)} --client-cert-auth --trusted-ca-file a`, plain, 'no effect without https'],
    [`${clientsAt(`${secure},${plain}`)} --client-cert-auth --trusted-ca-file a`, plain, 'no effect without https'],
  ])('says where everybody is let in although a CA is named: %s', (flags, url, remedy) => {
    const found = configOf(flags)
    const warnings = found.ok ? found.value.warnings.filter((one) => one.startsWith('everybody')) : []
    expect(warnings).toEqual([expect.stringMatching(`^everybody is let in at ${url}, .*${remedy}$`)])
  })

  it.each([peersAt(plain), `--listen-peer-urls ${plain} --peer-auto-tls`, `${clientsAt(plain)} --auto-tls`])(
    'says that a plain URL is not encrypted: %s',
    (flags) =>
      expect(configOf(flags)).toMatchObject({
        value: { warnings: expect.arrayContaining([expect.stringContaining(`${plain} is not encrypted`)]) },
      }),
  )

  it.each<[string, string]>([
    [`${peersAt(secure)} --peer-cert-allowed-cn a`, 'need -peer-client-cert-auth'],
    [`${peersAt(plain)} --peer-trusted-ca-file a --peer-cert-allowed-hostname a`, 'need -peer-client-cert-auth'],
    [`${clientsAt(secure)} --client-cert-allowed-hostname a`, 'needs -client-cert-auth'],
    ['--tls-min-version TLS1.1', 'must be TLS1.2 or TLS1.3'],
    ['--tls-max-version 1.3', 'must be TLS1.2 or TLS1.3'],
    ['--tls-min-version TLS1.3 --tls-max-version TLS1.2', 'is above'],
    ['--cipher-suites AES', 'is not the name of a cipher suite'],
    ['--cipher-suites TLS_RSA_WITH_AES_128_CBC_SHA', 'must include one of'],
    ['--auth-token other', 'must be simple, or jwt'],
    ['--auth-token jwt,pub-key=a', 'sign-method must be'],
    ['--auth-token jwt,pub-key=a,sign-method=none', 'sign-method must be'],
    ['--auth-token jwt,sign-method=RS256', 'needs priv-key or pub-key'],
    ['--auth-token jwt,pub-key=a,pub-key=b', 'found pub-key=b'],
    ['--auth-token jwt,pub-key=a,sign-method=RS256,ttl=5', 'must be a duration'],
    [
      '--listen-client-urls http://a:1,https://a:1 --advertise-client-urls http://a:1 --auto-tls --client-cert-auth --trusted-ca-file c',
      'which serves http too',
    ],
    ...['--client-crl-file r', '--client-cert-allowed-hostname a', '--client-cert-auth'].map(
      (flag): [string, string] => [
        `${clientsAt('http://a:1,https://a:1')} --trusted-ca-file a ${flag}`,
        'which serves http too',
      ],
    ),
    [`${clientsAt(plain)} --ca-file a --client-cert-allowed-hostname a`, 'and an https URL'],
    ...['cert', 'key'].flatMap((half): [string, string][] => [
      [`${urls.join(' ')} --auto-tls --${half}-file f`, 'needs -cert-file and -key-file'],
      [
        `--listen-peer-urls ${secure} --peer-auto-tls --peer-${half}-file f`,
        'needs -peer-cert-file and -peer-key-file',
      ],
    ]),
    ['--tls-min-version TLS1.3 --cipher-suites TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256', 'selects those of TLS1.2'],
    ['--metrics all', 'must be basic or extensive'],
    ['--v2-deprecation write-only --enable-v2', 'mutually exclusive'],
    ['--peer-client-cert-file a', 'must be given together'],
    ['--listen-client-http-urls http://localhost:2379', 'needs a port that'],
  ])('refuses a restriction that it cannot enforce: %s', (flags, error) =>
    expect(configOf(flags)).toEqual({ ok: false, error: expect.stringContaining(error) }),
  )

  it('has no warning once the remedies are applied', () => {
    const closed = '--client-cert-auth --trusted-ca-file a --peer-client-cert-auth --peer-trusted-ca-file a'
    expect(configOf(`${clientsAt(secure)} ${peersAt(secure)} ${closed}`)).toMatchObject({ value: { warnings: [] } })
  })

  it.each([
    clientsAt('http://0.0.0.0:1'),
    clientsAt('https://10.0.0.1:1'),
    `${clientsAt(`${secure},http://10.0.0.1:1`)} --client-cert-auth --trusted-ca-file a`,
  ])('warns of client URLs that are open to all: %s', (flags) =>
    expect(configOf(flags)).toMatchObject({
      value: {
        warnings: expect.arrayContaining([expect.stringContaining('other machines can reach the client URLs')]),
      },
    }),
  )

  it('warns of peer URLs that are open to all', () => {
    const open = ['--data-dir', 'd', '--listen-peer-urls', 'http://10.0.0.1:2380']
    expect(config(...open)).toMatchObject({ value: { warnings: [expect.stringContaining('the peer URLs')] } })
    expect(config('--data-dir', 'd', '--listen-peer-urls', 'http://127.0.0.1:2380')).toMatchObject({
      value: { warnings: [] },
    })
  })
})

it.each([
  ['unix:///run/cluster/kvd.sock', '/run/cluster/kvd.sock'],
  ['http://10.0.0.1:2379', '/run/cluster/kvd.sock'],
  ['http://10.0.0.1:4001,http://10.0.0.1:1', '/run/cluster/kvd.sock'],
  ['http://127.0.0.1:23790', undefined],
  ['http://127.0.0.1:12379', undefined],
])('opens the local socket unless it runs beside another store: at %s, %s', (url, localSocket) => {
  const flags = ['--local-socket', '/run/cluster/kvd.sock', '--listen-client-urls', url, '--advertise-client-urls', url]
  expect(config(...flags)).toMatchObject({ ok: true, value: { localSocket } })
})

describe('the flags of the v3 API', () => {
  const v3Of = (line: string) => {
    const parsed = config(...line.split(' '))
    return parsed.ok ? parsed.value.v3 : parsed.error
  }

  it.each([
    ['--auto-compaction-retention 2', { autoCompaction: { mode: 'periodic', retentionMs: 7_200_000 } }],
    ['--auto-compaction-retention 90s', { autoCompaction: { mode: 'periodic', retentionMs: 90_000 } }],
    ['--auto-compaction-retention 0s', { autoCompaction: undefined }],
    ['--auto-compaction-mode revision --auto-compaction-retention 7', { autoCompaction: { retentionRevisions: 7 } }],
    ['--experimental-watch-progress-notify-interval 1ms', { progressNotifyMs: 100 }],
    ['--quota-backend-bytes 8589934592 --max-txn-ops 3', { quotaBytes: 2 ** 33, txnOperationsMax: 3 }],
    // What kubeadm gives its store.
    [
      '--watch-progress-notify-interval=5s --feature-gates=InitialCorruptCheck=true --experimental-initial-corrupt-check=true --listen-metrics-urls=http://127.0.0.1:2381',
      { progressNotifyMs: 5000 },
    ],
  ])('%s', (line, expected) => expect(v3Of(line)).toMatchObject(expected))

  it.each([
    ['--auto-compaction-mode hourly', 'must be periodic or revision'],
    ['--auto-compaction-retention 1d', 'must be a duration such as 30m'],
    ['--auto-compaction-mode revision --auto-compaction-retention 5m', 'must be a number of revisions'],
    ['--max-request-bytes 0', 'must be at least 1'],
    ['--listen-metrics-urls https://127.0.0.1:2381', '(--cert-file, --key-file) must be provided for metrics'],
  ])('%s is refused', (line, reason) => expect(v3Of(line)).toContain(reason))
})
