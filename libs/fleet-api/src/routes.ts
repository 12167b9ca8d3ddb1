/**
 * Every route of the API, declared once. The server's router and access check, the client's methods and the OpenAPI
 * document are derived from this table. A route's key is the name of its client method and of its handler in
 * `@cluster/fleet`. A 405 reply lists the methods of a path in the order of this table (docs/rules/fleet.md §8).
 */
import * as v from 'valibot'
import * as applications from './application-schema.ts'
import { eventList, eventQuery } from './event-log-schema.ts'
import { route } from './route.ts'
import * as schema from './schema.ts'
import { singleFieldObject, wireObject, withOpenApiDescription, withWireConversion, withWireName } from './wire.ts'

/** JSON may spell each byte of a unit as a six-byte escape. */
const unitBodyBytesMax = 8 * 1024 * 1024

/** The routes of fleet 1.0. Their replies are byte for byte those of the original. */
const originalRoutes = {
  discovery: route('ANY', '/fleet/v1/discovery', 'none', {
    summary: 'The discovery document of fleet 1.0',
    reply: 'application/json',
    isOriginal: true,
  }),
  /** The machines that are up, by ID. */
  listMachines: route('GET', '/fleet/v1/machines', 'read', {
    summary: 'List the machines that are up',
    reply: schema.listPageSchema('machines', schema.machine),
    isPaged: true,
    isOriginal: true,
  }),
  /** Changes the metadata that overrides machines' configured metadata. All changes are validated before the first. */
  changeMetadata: route('PATCH', '/fleet/v1/machines', 'manage', {
    summary: 'Change the metadata of machines',
    isIdempotent: true,
    body: v.array(schema.metadataChange),
    isOriginal: true,
  }),
  /** The systemd states of units, by name and machine. Filters match exactly. */
  listStates: route('GET', '/fleet/v1/state', 'read', {
    summary: 'List the systemd states of units, by unit and machine',
    query: wireObject({
      unit: withWireName('unitName', schema.optionalString, 'Only of this unit'),
      machineId: withWireName('machineID', schema.optionalString, 'Only on this machine'),
    }),
    reply: schema.listPageSchema('states', schema.unitState),
    isPaged: true,
    isOriginal: true,
  }),
  getState: route('GET', '/fleet/v1/state/{name}', 'read', {
    summary: 'The systemd state of a unit',
    reply: schema.unitState,
    isOriginal: true,
  }),
  /** All units, by name. */
  listUnits: route('GET', '/fleet/v1/units', 'read', {
    summary: 'List all units',
    reply: schema.listPageSchema('units', schema.unit),
    isPaged: true,
    isOriginal: true,
  }),
  getUnit: route('GET', '/fleet/v1/units/{name}', 'read', {
    summary: 'One unit',
    reply: schema.unit,
    outcomes: { 404: 'no-such-unit' },
    isOriginal: true,
  }),
  // Sending a new unit file also needs the `submit` permission; the handler checks that.
  putUnit: route('PUT', '/fleet/v1/units/{name}', 'run', {
    summary: 'Create a unit, replace its content, or set its target state',
    isIdempotent: true,
    body: wireObject({
      targetState: withWireName('desiredState', v.optional(schema.targetState)),
      name: v.optional(v.string()),
      options: withOpenApiDescription(
        'The whole content; absent: it stays as it is',
        v.optional(v.array(schema.unitOption)),
      ),
    }),
    bodyBytesMax: unitBodyBytesMax,
    reply: withOpenApiDescription(
      'Extension, sent only for "Prefer: return=representation"',
      v.optional(schema.putUnitResultSchema),
    ),
    statuses: { 201: 'Created, or replaced', 204: 'Only the target state was set' },
    isOriginal: true,
  }),
  deleteUnit: route('DELETE', '/fleet/v1/units/{name}', 'run', {
    summary: 'Stop a unit and remove it',
    isIdempotent: true,
    outcomes: { 404: 'no-such-unit' },
    isOriginal: true,
  }),
}

const invalidLogQuery = '"lines" is a number, and "after" a time in milliseconds since 1970'
const logNumber = (pattern: RegExp) =>
  withWireConversion(v.pipe(v.string(), v.regex(pattern, invalidLogQuery)), Number, String)

/** Compiles the pattern on use: a literal with a Unicode property would be built at every start of a client. */
const matchesUnicode = (pattern: string) => (text: string) => new RegExp(pattern, 'u').test(text)

const forceParameter = withWireConversion(
  v.pipe(v.string(), v.regex(/^(true|false)$/, '"force" is true or false')),
  (text) => text === 'true',
  String,
)

const invalidPeerUrl = 'expect an object with a text such as https://10.0.0.12:2380 under "peerURL"'
const invalidPassword = 'a password has 8 to 256 characters, and no control characters'
const invalidRoles = 'expect an object with a list of texts under "roles"'
const invalidSwitch = 'expect an object with true or false under "on"'
const invalidDrain = 'expect an object with true or false under "drain"'

const backupTimeoutMs = 600_000

function wholeNumber(name: string, max: number) {
  const invalid = `"${name}" is a whole number from 1 to ${max}`
  return v.pipe(v.number(invalid), v.integer(invalid), v.minValue(1, invalid), v.maxValue(max, invalid))
}

const userName = v.pipe(
  v.string(),
  v.check(
    matchesUnicode('^[^\\p{C}\\s:]{1,64}$'),
    'a user has a name of up to 64 characters, without blanks and colons',
  ),
)
const roleList = v.optional(v.array(v.string(invalidRoles), invalidRoles))

const ofApplication = { name: applications.applicationName } as const
const noSuchApplication = { ...ofApplication, outcomes: { 404: 'no-such-application' } } as const
/** A commit writes once for each new unit name and each file. */
const commitTimeoutMs = 60_000

/** Applications and their files. A refusal has status 409, and a message with the reason and the remedy. */
const applicationRoutes = {
  listApplications: route('GET', '/fleet/v1/apps', 'read', {
    summary: 'List the applications',
    reply: singleFieldObject('applications', v.array(applications.status)),
  }),
  getApplication: route('GET', '/fleet/v1/apps/{name}', 'read', {
    summary: 'The state of an application and of its members',
    ...noSuchApplication,
    reply: applications.status,
  }),
  /** Needs `submit` for every unit that it affects. Upload the blobs first. */
  commitApplication: route('PUT', '/fleet/v1/apps/{name}', 'submit-some', {
    summary: 'Commit a revision; the leader then updates the units',
    ...ofApplication,
    isIdempotent: true,
    timeoutMs: commitTimeoutMs,
    body: applications.commitRequest,
    bodyBytesMax: unitBodyBytesMax,
    reply: applications.plan,
    outcomes: { 424: 'missing-blobs' },
  }),
  destroyApplication: route('DELETE', '/fleet/v1/apps/{name}', 'submit-some', {
    summary: 'Remove the units of an application, and then its history',
    ...noSuchApplication,
    isIdempotent: true,
  }),
  planApplication: route('POST', '/fleet/v1/apps/{name}/plan', 'read', {
    summary: 'What the commit of a revision would do; changes nothing',
    ...ofApplication,
    isIdempotent: true,
    body: applications.planRequest,
    bodyBytesMax: unitBodyBytesMax,
    reply: applications.plan,
  }),
  applicationHistory: route('GET', '/fleet/v1/apps/{name}/history', 'read', {
    summary: 'The revisions of an application, oldest first',
    ...noSuchApplication,
    reply: singleFieldObject('revisions', v.array(applications.historyEntry)),
  }),
  rollBackApplication: route('POST', '/fleet/v1/apps/{name}/rollback', 'submit-some', {
    summary: 'Commit the texts and files of an earlier revision',
    ...noSuchApplication,
    timeoutMs: commitTimeoutMs,
    body: applications.rollbackRequest,
    reply: applications.plan,
  }),
  promoteApplication: route('POST', '/fleet/v1/apps/{name}/promotion', 'run-some', {
    summary: "End a canary's pause",
    ...noSuchApplication,
    isIdempotent: true,
    reply: singleFieldObject('revision', v.number()),
  }),
  scaleApplication: route('PUT', '/fleet/v1/apps/{name}/scale', 'run-some', {
    summary: 'Set the number of instances of a template',
    ...noSuchApplication,
    isIdempotent: true,
    body: applications.scaleRequest,
    reply: applications.plan,
  }),
  findMissingBlobs: route('POST', '/fleet/v1/blobs', 'read', {
    summary: 'Which of these blobs the store lacks; changes nothing',
    isIdempotent: true,
    body: singleFieldObject('blobs', v.array(applications.sha256)),
    reply: singleFieldObject('missing', schema.stringArray),
  }),
  getBlob: route('GET', '/fleet/v1/blobs/{name}', 'read', {
    summary: 'A file of an application, by its SHA-256',
    name: applications.sha256,
    reply: singleFieldObject('base64', v.string()),
    outcomes: { 404: 'no-such-blob' },
  }),
  putBlob: route('PUT', '/fleet/v1/blobs/{name}', 'submit-some', {
    summary: 'Store a file of at most 1 MiB; it is deleted unless a revision names it within ten minutes',
    name: applications.sha256,
    isIdempotent: true,
    timeoutMs: commitTimeoutMs,
    body: singleFieldObject('base64', v.string()),
    bodyBytesMax: 2 * 1024 * 1024,
  }),
}

export const routes = {
  ...originalRoutes,
  ...applicationRoutes,
  /** The health check. The client throws `fleet-api/unavailable` while the daemon is not ready to serve requests. */
  health: route('ANY', '/health', 'none', {
    summary: 'Whether this fleetd serves',
    reply: wireObject({ status: v.string() }),
  }),
  metrics: route('ANY', '/metrics', 'read', {
    summary: "Metrics in Prometheus' text format",
    reply: 'text/plain; version=0.0.4; charset=utf-8',
  }),
  openApi: route('GET', '/fleet/v1/openapi.json', 'read', {
    summary: 'This document',
    reply: 'application/json',
  }),
  /** `putUnit` with the text of a unit file, which the daemon parses. */
  putUnitText: route('PUT', '/fleet/v1/units/{name}/text', 'run', {
    summary: 'Create a unit or replace its content, from the text of a unit file',
    isIdempotent: true,
    body: wireObject({ targetState: withWireName('desiredState', v.optional(schema.targetState)), text: v.string() }),
    bodyBytesMax: unitBodyBytesMax,
    reply: schema.putUnitResultSchema,
  }),
  /** Gives a global unit another content on one machine, until the next `putUnit` with content. */
  putMachineText: route('PUT', '/fleet/v1/units/{name}/machine-text', 'run', {
    summary: 'Replace the content of a global unit on one machine',
    isIdempotent: true,
    body: wireObject({
      machineId: withWireName('machineID', schema.machineIdSchema()),
      options: v.array(schema.unitOption),
    }),
    bodyBytesMax: unitBodyBytesMax,
  }),
  /** Why the unit is placed where it is, or why it is not placed. */
  why: route('GET', '/fleet/v1/units/{name}/why', 'read', {
    summary: 'Why a unit is placed where it is, or nowhere',
    reply: schema.placementExplanationSchema,
    outcomes: { 404: 'no-such-unit' },
  }),
  /** Starts, stops or restarts a unit once. Returns the command's ID, which agents report once they accept it. */
  order: route('PUT', '/fleet/v1/units/{name}/order', 'run', {
    summary: 'Start, stop or restart a unit once',
    body: schema.oneTimeUnitCommandSchema,
    reply: singleFieldObject(
      'id',
      withOpenApiDescription('Agents report this ID after they have taken the order', v.string()),
    ),
  }),
  /**
   * Asks the leader to move or restart a unit within its group's budget. `listSteps` shows the request, and then its
   * step. A move also needs the `manage` permission; the handler checks that.
   */
  requestStep: route('PUT', '/fleet/v1/units/{name}/step-request', 'run', {
    summary: "Move or restart a unit as a step, within its group's budget",
    body: schema.stepRequest,
    reply: schema.stepRequestResult,
    outcomes: { 404: 'no-such-unit' },
  }),
  listSteps: route('GET', '/fleet/v1/steps', 'read', {
    summary: 'List the steps that are under way, and the requests for steps',
    reply: schema.steps,
  }),
  listHomes: route('GET', '/fleet/v1/homes', 'read', {
    summary: 'List the machines on which units have data',
    reply: schema.homes,
  }),
  /** The unit's log, from the machine that has the unit or from `machineId`. */
  readLog: route('GET', '/fleet/v1/units/{name}/log', 'read', {
    summary: 'The log of a unit, from the machine that runs it',
    query: wireObject({
      lines: withOpenApiDescription('The last N lines; default 10, at most 1000', v.optional(logNumber(/^\d{1,6}$/))),
      afterMs: withWireName(
        'after',
        v.optional(logNumber(/^\d{1,15}(\.\d{1,6})?$/)),
        'Only later lines, in milliseconds since 1970',
      ),
      machineId: withWireName(
        'machineID',
        v.optional(schema.machineIdSchema()),
        'From this machine, also when the unit has left it',
      ),
    }),
    reply: schema.unitLog,
  }),
  watch: route('GET', '/fleet/v1/watch', 'read', {
    summary: 'Changes of units, states and machines as server-sent events; resume with Last-Event-ID',
    query: wireObject({ after: withOpenApiDescription('The same as Last-Event-ID', schema.optionalString) }),
    reply: 'text/event-stream',
  }),
  /** The event log. With `after`, the reply may take five seconds. */
  listEvents: route('GET', '/fleet/v1/events', 'read', {
    summary: 'What happened to units, applications and machines, and why',
    query: eventQuery,
    timeoutMs: 20_000,
    reply: eventList,
  }),
  whatIf: route('POST', '/fleet/v1/what-if', 'read', {
    summary: 'What the engine would do after a change; changes nothing',
    isIdempotent: true,
    body: schema.whatIfQuestion,
    reply: schema.whatIfResult,
  }),
  /** The machines by ID, also those that are lost or shut down. */
  listKnownMachines: route('GET', '/fleet/v1/inventory', 'read', {
    summary: 'List all machines, also those that are down',
    reply: schema.listPageSchema('machines', schema.knownMachine),
    isPaged: true,
  }),
  /** Removes a machine that is down for good. Refused if it is up, or has a certificate that must be revoked. */
  forgetMachine: route('DELETE', '/fleet/v1/inventory/{name}', 'manage', {
    summary: 'Forget a machine that is down, and let its units move',
    name: schema.machineIdSchema(),
  }),
  /** The cordoned machines by ID, also those that are down. */
  listCordons: route('GET', '/fleet/v1/cordons', 'read', {
    summary: 'List the cordoned machines',
    reply: singleFieldObject('cordons', v.array(schema.machineCordon)),
  }),
  cordon: route('PUT', '/fleet/v1/cordons/{name}', 'manage-machine', {
    summary: 'Place no new units on a machine; with drain, move its units away',
    isIdempotent: true,
    name: schema.machineIdSchema(),
    body: wireObject(
      {
        drain: v.optional(v.boolean(invalidDrain)),
        isForced: withWireName('force', v.optional(v.boolean()), 'Members that are unavailable already do not count'),
      },
      invalidDrain,
    ),
  }),
  /** Removes a cordon and ends a drain. Succeeds if there was none. */
  uncordon: route('DELETE', '/fleet/v1/cordons/{name}', 'manage-machine', {
    summary: 'Place units on a machine again',
    isIdempotent: true,
    name: schema.machineIdSchema(),
  }),
  /** Whether the engine has paused rescheduling because many machines were lost at once (the "brake"). */
  brake: route('GET', '/fleet/v1/brake', 'read', {
    summary: 'Whether the units of lost machines are held back',
    reply: schema.rescheduleBrakeSchema,
  }),
  /** Resumes the paused rescheduling of units from the machines that are lost now, for at most 10 minutes. */
  releaseBrake: route('DELETE', '/fleet/v1/brake', 'manage', {
    summary: 'Let the units of the machines that are lost now move',
    outcomes: { 409: 'not-held' },
  }),
  /** The machine whose engine is the leader, and so schedules the units. */
  engine: route('GET', '/fleet/v1/engine', 'read', {
    summary: 'Which machine places units',
    reply: schema.engineLeader,
  }),
  /** The certificates of machines that joined with a token, also of those that are down. */
  certificates: route('GET', '/fleet/v1/certificates', 'read', {
    summary: 'When the certificates of machines expire',
    reply: singleFieldObject('certificates', v.array(schema.machineCertificate)),
  }),
  anomalies: route('GET', '/fleet/v1/anomalies', 'read', {
    summary: 'Duplicate machine IDs, stale machines and unreadable units',
    reply: schema.anomalies,
  }),
  /**
   * Revokes a machine's certificate, and removes it from the store's members. Its keys in the store are gone when
   * `authority` no longer lists it as revoking.
   */
  revokeMachine: route('DELETE', '/fleet/v1/certificates/{name}', 'manage', {
    summary: 'Revoke the certificate of a machine',
    isIdempotent: true,
    name: schema.machineIdSchema(),
    query: wireObject({
      keep: withOpenApiDescription(
        'identity: keep its labels and units for a successor',
        v.optional(v.picklist(['nothing', 'identity'], '"keep" is nothing or identity')),
      ),
    }),
  }),
  /** The CA, and the certificates with their progress in a renewal, a rotation or a revocation. */
  authority: route('GET', '/fleet/v1/authority', 'read', {
    summary: "The state of the cluster's CA",
    reply: schema.authority,
  }),
  renewCertificates: route('POST', '/fleet/v1/authority/renewal', 'manage', {
    summary: 'Renew the certificates of all machines now',
    isIdempotent: true,
  }),
  /** Begins to replace the CA, unless that is in progress. Returns the fingerprint of the new CA. */
  rotateAuthority: route('POST', '/fleet/v1/authority/rotation', 'manage', {
    summary: 'Replace the CA, and cancel all join tokens',
    reply: singleFieldObject('fingerprint', v.string()),
  }),
  listJoinTokens: route('GET', '/fleet/v1/tokens', 'read', {
    summary: 'List the join tokens that have not expired',
    reply: singleFieldObject('tokens', v.array(schema.joinToken)),
  }),
  createJoinToken: route('POST', '/fleet/v1/tokens', 'manage', {
    summary: 'Create a token with which machines join the cluster',
    body: wireObject({
      role: withOpenApiDescription(
        'Default: that of the machine that is replaced, or agent',
        v.optional(schema.machineRole),
      ),
      minutes: wholeNumber('minutes', 525_600),
      uses: wholeNumber('uses', 10_000),
      replaces: withOpenApiDescription(
        'Revoked or expired machines, whose IDs the joining machines take over',
        v.optional(v.pipe(v.array(schema.machineIdSchema()), v.maxLength(100))),
      ),
    }),
    reply: wireObject({
      id: v.string(),
      role: schema.machineRole,
      token: withOpenApiDescription('Shown only this once', v.string()),
    }),
  }),
  cancelJoinToken: route('DELETE', '/fleet/v1/tokens/{name}', 'manage', {
    summary: 'Cancel a join token, by its ID',
    name: v.pipe(v.string(), v.regex(/^[0-9a-f]{8}$/, 'the ID of a token has 8 hex digits')),
    isIdempotent: true,
    outcomes: { 404: 'no-such-token' },
  }),
  backup: route('GET', '/fleet/v1/backup', 'manage', {
    summary: 'An encrypted backup of the store and the CA, as an armored age file',
    timeoutMs: backupTimeoutMs,
    reply: 'text/plain',
  }),
  saveBackup: route('POST', '/fleet/v1/backup', 'manage', {
    summary: 'Write a backup on the member that answers, as it does each night',
    timeoutMs: backupTimeoutMs,
    reply: singleFieldObject('path', v.string()),
  }),
  backupKey: route('GET', '/fleet/v1/backup/key', 'manage', {
    summary: 'The key that decrypts backups',
    reply: singleFieldObject('key', v.string()),
  }),
  replaceBackupKey: route('POST', '/fleet/v1/backup/key', 'manage', {
    summary: 'Encrypt later backups for a new key',
    timeoutMs: backupTimeoutMs,
    reply: singleFieldObject('key', v.string()),
  }),
  /** The members of the store. Refused if the store is embedded in fleetd and has no peers. */
  store: route('GET', '/fleet/v1/store', 'read', {
    summary: 'The members of the store, and their health',
    reply: schema.storeMembership,
  }),
  /** Adds the fleetd with this peer URL to the store, as a learner that is promoted when it has caught up. */
  addStoreMember: route('POST', '/fleet/v1/store', 'manage', {
    summary: 'Add a machine to the members of the store',
    body: singleFieldObject(
      'peerURL',
      v.pipe(v.string(invalidPeerUrl), v.regex(/^https?:\/\/[^/]+:\d+$/, invalidPeerUrl), v.url(invalidPeerUrl)),
      invalidPeerUrl,
    ),
  }),
  /** Removes a member by its ID. Refused if the remaining members would have no quorum, unless it is forced. */
  removeStoreMember: route('DELETE', '/fleet/v1/store/{name}', 'manage', {
    summary: 'Remove a member from the store, by its ID',
    query: wireObject({
      isForced: withWireName('force', v.optional(forceParameter), 'Even if the others would be no majority'),
    }),
  }),
  /** The users and their roles. */
  accessRules: route('GET', '/fleet/v1/access', 'read', {
    summary: 'The users and their roles',
    reply: schema.accessRules,
  }),
  /** Turns access control on or off. */
  switchAccess: route('PUT', '/fleet/v1/access', 'manage', {
    summary: 'Turn access control on or off',
    isIdempotent: true,
    body: singleFieldObject('on', v.boolean(invalidSwitch), invalidSwitch),
  }),
  /** Creates or changes a user. Returns the token if `token` asks for a new one. */
  putUser: route('PUT', '/fleet/v1/access/{name}', 'manage', {
    summary: 'Give a user roles, a password, or a new token',
    name: userName,
    body: wireObject(
      {
        roles: withOpenApiDescription('All roles of the user, such as viewer or operator:web@*', roleList),
        password: withOpenApiDescription(
          'A new password of 8 to 256 characters',
          v.optional(v.pipe(v.string(invalidPassword), v.check(matchesUnicode('^\\P{Cc}{8,256}$'), invalidPassword))),
        ),
        token: withOpenApiDescription('Make a new token', v.optional(v.boolean())),
      },
      invalidRoles,
    ),
    reply: v.optional(wireObject({ token: withOpenApiDescription('Shown only this once', v.string()) })),
    statuses: { 204: 'Done; no token was asked for' },
  }),
  /** Removes a user with all roles, token and password. */
  deleteUser: route('DELETE', '/fleet/v1/access/{name}', 'manage', {
    summary: 'Remove a user with all roles, token and password',
  }),
  /** The addresses of all members, and the CAs and CRLs that verify them. Only a member answers. */
  clusterInfo: route('GET', '/fleet/v1/cluster-info', 'read', {
    summary: 'The addresses of the members, and the current CAs and CRLs',
    reply: schema.clusterInfo,
  }),
  /** Creates a login code for a user, and the user too if necessary. Returns the code and all roles of the user. */
  createLoginCode: route('POST', '/fleet/v1/access/{name}/login-code', 'manage', {
    summary: 'Create a code with which a user can log in once',
    name: userName,
    body: wireObject({
      minutes: withOpenApiDescription('How long the code is valid', wholeNumber('minutes', 10_080)),
      roles: withOpenApiDescription('All roles of the user; absent: the present ones, or else viewer', roleList),
    }),
    reply: wireObject({ code: withOpenApiDescription('Shown only this once', v.string()), roles: schema.stringArray }),
  }),
  /** Spends a login code, and makes the client's token valid. The code is the authentication. */
  createSession: route('PUT', '/fleet/v1/sessions', 'none', {
    summary: 'Exchange a login code for a session',
    isIdempotent: true,
    body: wireObject({
      code: v.string(),
      token: withOpenApiDescription(
        '256 random bits in base64url, generated by the client',
        v.pipe(v.string(), v.regex(/^[\w-]{43}$/, 'a token has 43 characters of base64url')),
      ),
    }),
    bodyBytesMax: 1024,
    reply: wireObject({ user: v.string(), roles: schema.stringArray }),
  }),
  /** Invalidates one of the caller's own session tokens. Succeeds if there was none with this hash. */
  deleteSession: route('DELETE', '/fleet/v1/sessions/{name}', 'own-session', {
    summary: 'End a session of the caller, by the SHA-256 of its token',
    isIdempotent: true,
    name: v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/, 'the hash of a token has 64 hex digits')),
  }),
}

export type Routes = typeof routes
export type RouteName = keyof Routes
