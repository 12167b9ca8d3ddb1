/** The schema of a cloud-config document. docs/rules/cloud-config.md §5 to §9, §11. */

type Common = {
  /** Why the key should not be used any more. */
  readonly deprecated?: string | undefined
}

/** A scalar field, which may become an environment variable of a service. */
export type ScalarFieldSchema = Common & {
  readonly takes: 'text' | 'integer' | 'number' | 'boolean'
  /** The valid values. An empty string is always accepted. */
  readonly allowed?: { readonly pattern: RegExp; readonly remedy: string } | undefined
  /** The name of the environment variable for this field. */
  readonly variable?: string | undefined
}

export type FieldSchema =
  | ScalarFieldSchema
  | (Common & { readonly takes: 'texts' })
  | (Common & { readonly takes: 'section' | 'sections'; readonly fields: SectionSchema })

export type SectionSchema = { readonly [key: string]: FieldSchema }

type ScalarFields = { readonly [key: string]: ScalarFieldSchema }

/** The values of a section. Empty strings, 0 and false mean "not set" and are omitted. */
export type SectionValues<F> = { readonly [Key in keyof F]?: ValueOf<F[Key]> | undefined }

type ValueOf<F> = F extends { readonly takes: 'text' }
  ? string
  : F extends { readonly takes: 'boolean' }
    ? boolean
    : F extends { readonly takes: 'texts' }
      ? readonly string[]
      : F extends { readonly takes: 'section'; readonly fields: infer Inner }
        ? SectionValues<Inner>
        : F extends { readonly takes: 'sections'; readonly fields: infer Inner }
          ? readonly SectionValues<Inner>[]
          : F extends ScalarFieldSchema
            ? string | number | boolean
            : never

const text = { takes: 'text' } as const
const boolean = { takes: 'boolean' } as const
const texts = { takes: 'texts' } as const
const section = <const F extends SectionSchema>(fields: F) => ({ takes: 'section', fields }) as const
const sections = <const F extends SectionSchema>(fields: F) => ({ takes: 'sections', fields }) as const

const oneOf = (...values: readonly string[]): ScalarFieldSchema['allowed'] => ({
  pattern: new RegExp(`^(${values.map((value) => value.replaceAll('+', '\\+')).join('|')})$`),
  remedy: `write one of ${values.join(', ')}`,
})

/**
 * Defines fields that become environment variables, in the order in which they are written.
 *
 * @param keys `key` for a string, otherwise `key:type`; the variable is the prefix plus the key in upper case
 */
const variables = (prefix: string, keys: string): ScalarFields =>
  Object.fromEntries(
    keys.split(/\s+/).map((word) => {
      const [key = '', type] = word.split(':')
      const takes = type === 'integer' || type === 'number' || type === 'boolean' ? type : 'text'
      return [key, { takes, variable: `${prefix}${key.toUpperCase()}` }]
    }),
  )

const change = (
  fields: ScalarFields,
  changes: { readonly [key: string]: Partial<ScalarFieldSchema> },
): ScalarFields => ({
  ...fields,
  ...Object.fromEntries(Object.entries(changes).map(([key, part]) => [key, { ...(fields[key] ?? text), ...part }])),
})

const etcd2 = change(
  variables(
    'ETCD_',
    `advertise_client_urls ca_file cert_file client_cert_auth:boolean cors data_dir debug:boolean discovery
    discovery_fallback discovery_srv discovery_proxy election_timeout:integer enable_pprof:boolean
    force_new_cluster:boolean heartbeat_interval:integer initial_advertise_peer_urls initial_cluster
    initial_cluster_state initial_cluster_token key_file listen_client_urls listen_peer_urls log_package_levels
    max_snapshots:integer max_wals:integer name peer_ca_file peer_cert_file peer_key_file peer_client_cert_auth:boolean
    peer_trusted_ca_file proxy proxy_dial_timeout:integer proxy_failure_wait:integer proxy_read_timeout:integer
    proxy_refresh_interval:integer proxy_write_timeout:integer snapshot_count:integer strict_reconfig_check:boolean
    trusted_ca_file wal_dir`,
  ),
  {
    proxy: { allowed: oneOf('on', 'off', 'readonly') },
    ca_file: { deprecated: 'ca_file obsoleted by trusted_ca_file and client_cert_auth' },
    peer_ca_file: { deprecated: 'peer_ca_file obsoleted peer_trusted_ca_file and peer_client_cert_auth' },
  },
)

const onlyForEtcd2 = `advertise_client_urls discovery_fallback discovery_srv discovery_proxy election_timeout
  force_new_cluster heartbeat_interval initial_advertise_peer_urls initial_cluster initial_cluster_state
  initial_cluster_token listen_client_urls listen_peer_urls max_snapshots max_wals proxy`.split(/\s+/)

const etcd = change(
  variables(
    'ETCD_',
    `addr advertise_client_urls bind_addr ca_file cert_file cluster_active_size:integer cluster_remove_delay:number
    cluster_sync_interval:number cors data_dir discovery discovery_fallback discovery_srv discovery_proxy
    election_timeout:integer force_new_cluster:boolean graphite_host heartbeat_interval:integer
    http_read_timeout:number http_write_timeout:number initial_advertise_peer_urls initial_cluster
    initial_cluster_state initial_cluster_token key_file listen_client_urls listen_peer_urls max_result_buffer:integer
    max_retry_attempts:integer max_snapshots:integer max_wals:integer name peer_addr peer_bind_addr peer_ca_file
    peer_cert_file peer_election_timeout:integer peer_heartbeat_interval:integer peer_key_file peers peers_file proxy
    retry_interval:number snapshot:boolean snapshot_count:integer trace verbose:boolean very_verbose:boolean
    very_very_verbose:boolean`,
  ),
  {
    ...Object.fromEntries(onlyForEtcd2.map((key) => [key, { deprecated: 'etcd2 options no longer work for etcd' }])),
    snapshot_count: { variable: 'ETCD_SNAPSHOTCOUNT' },
  },
)

const fleet = variables(
  'FLEET_',
  `agent_ttl authorized_keys_file disable_engine:boolean engine_reconcile_interval:number etcd_cafile etcd_certfile
  etcd_keyfile etcd_key_prefix etcd_request_timeout:number etcd_servers etcd_username etcd_password metadata public_ip
  token_limit:integer verbosity:integer verify_units:boolean`,
)

const flannel = change(
  variables(
    'FLANNELD_',
    `etcd_endpoints etcd_cafile etcd_certfile etcd_keyfile etcd_prefix etcd_username etcd_password ip_masq subnet_file
    interface public_ip`,
  ),
  { interface: { variable: 'FLANNELD_IFACE' } },
)

const locksmith = change(
  variables(
    'LOCKSMITHD_',
    'endpoint etcd_cafile etcd_certfile etcd_keyfile etcd_username etcd_password group window_start window_length',
  ),
  {
    window_start: {
      variable: 'REBOOT_WINDOW_START',
      allowed: {
        pattern: /^((sun|mon|tue|wed|thu|fri|sat) )?0*([0-9]|1[0-9]|2[0-3]):0*([0-9]|[1-5][0-9])$/i,
        remedy: 'write an hour and a minute, with a day in front if you like: "Thu 04:00"',
      },
    },
    window_length: {
      variable: 'REBOOT_WINDOW_LENGTH',
      allowed: { pattern: /^[-+]?(\d*(\.\d*)?[a-z]+)+$/, remedy: 'write numbers with units: 1h30m' },
    },
  },
)

const unitCommands = [
  'start',
  'stop',
  'restart',
  'reload',
  'try-restart',
  'reload-or-restart',
  'reload-or-try-restart',
] as const

/** The systemctl verbs that a unit's `command:` accepts. */
export type UnitCommand = (typeof unitCommands)[number]

export const isUnitCommand = (word: string): word is UnitCommand => unitCommands.some((command) => command === word)

const importsKeys = { deprecated: 'trying to fetch from a remote endpoint introduces too many intermittent errors' }

export const cloudConfigSchema = {
  hostname: text,
  ssh_authorized_keys: texts,
  users: sections({
    name: text,
    passwd: text,
    ssh_authorized_keys: texts,
    coreos_ssh_import_github: { ...text, ...importsKeys },
    coreos_ssh_import_github_users: { ...texts, ...importsKeys },
    coreos_ssh_import_url: { ...text, ...importsKeys },
    gecos: text,
    homedir: text,
    no_create_home: boolean,
    primary_group: text,
    groups: texts,
    no_user_group: boolean,
    system: boolean,
    no_log_init: boolean,
    shell: text,
  }),
  write_files: sections({
    path: text,
    content: text,
    permissions: {
      ...text,
      allowed: { pattern: /^0?[0-7]{3,4}$/, remedy: 'write octal digits in quotes, such as "0644"' },
    },
    owner: text,
    encoding: {
      ...text,
      allowed: oneOf('base64', 'b64', 'gzip', 'gz', 'gzip+base64', 'gzip+b64', 'gz+base64', 'gz+b64'),
    },
  }),
  manage_etc_hosts: text,
  coreos: section({
    etcd: section(etcd),
    etcd2: section(etcd2),
    fleet: section(fleet),
    flannel: section(flannel),
    locksmith: section(locksmith),
    update: section({
      reboot_strategy: { ...text, allowed: oneOf('etcd-lock', 'reboot', 'off') },
      group: text,
      server: text,
    }),
    oem: section({ id: text, name: text, version_id: text, home_url: text, bug_report_url: text }),
    units: sections({
      name: text,
      mask: boolean,
      enable: boolean,
      runtime: boolean,
      content: text,
      command: { ...text, allowed: oneOf(...unitCommands) },
      drop_ins: sections({ name: text, content: text }),
    }),
  }),
} as const satisfies SectionSchema

/** A parsed cloud-config document. Keys are spelled with underscores. */
export type CloudConfig = SectionValues<typeof cloudConfigSchema>

type CoreosSection = NonNullable<CloudConfig['coreos']>
export type User = NonNullable<CloudConfig['users']>[number]
export type WriteFilesEntry = NonNullable<CloudConfig['write_files']>[number]
export type UnitEntry = NonNullable<CoreosSection['units']>[number]
export type DropIn = NonNullable<UnitEntry['drop_ins']>[number]
