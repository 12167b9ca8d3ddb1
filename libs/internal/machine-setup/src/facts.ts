/** What a plan knows: the operator's request, the machine, and the answers to the plan's questions. */
import type { Result } from '@cluster/prelude'
import type { ClusterBackup, EtcdCredentials, JoinCheck, JoinPreview, JoinToken } from '@cluster/trust'
import type { Settings } from './fleet-conf.ts'
import type { Refusal } from './refusal.ts'

/** An etcd for the store, with the paths of its CA and of a client certificate. The operator is asked for the password. */
export type EtcdRequest = {
  readonly servers: readonly string[]
  readonly caFile?: string | undefined
  readonly certFile?: string | undefined
  readonly keyFile?: string | undefined
  readonly username?: string | undefined
}

/** A procedure with its arguments. `address` is the one at which the other machines reach this one. */
export type SetupRequest =
  /** Without `etcd`, the store is in the members. */
  | { readonly kind: 'init'; readonly address?: string | undefined; readonly etcd?: EtcdRequest | undefined }
  | { readonly kind: 'migrate'; readonly address?: string | undefined; readonly etcd?: EtcdRequest | undefined }
  /** `isForced`: also while machines with units are missing. Their units then move. */
  | { readonly kind: 'finish-migration'; readonly isForced?: boolean }
  | {
      readonly kind: 'join'
      readonly address?: string | undefined
      /** Refuse a token that does not make this machine a member. */
      readonly needsStore?: boolean
      /** Accept a token of a CA that this machine has never known. */
      readonly isForced?: boolean
    }
  | {
      readonly kind: 'restore'
      readonly backupFile: string
      /** Default: the key that this member has, or else the operator is asked. */
      readonly keyFile?: string | undefined
      readonly address?: string | undefined
      readonly allowsOldKey?: boolean
      /** Restore although this machine is in a cluster. */
      readonly isForced?: boolean
    }
  | { readonly kind: 'rejoin' }
  | { readonly kind: 'recover' }
  | {
      readonly kind: 'readdress'
      readonly address?: string | undefined
      /** The new addresses of all members, if those have changed too. */
      readonly members?: readonly string[]
    }

export type RequestOf<Kind extends SetupRequest['kind']> = Extract<SetupRequest, { readonly kind: Kind }>

/** What every procedure observes first. None of it needs the network or the operator. */
export type Machine = {
  /** Not validated: a plan refuses a malformed one. */
  readonly id: string
  readonly hostName: string
  readonly configFile: string
  readonly settings: Settings
  /** The values of `trust_dir`, `store_dir` and `audit_log`, or those that it would get. */
  readonly paths: { readonly trust: string; readonly store: string; readonly auditLog: string }
  /** The first of a member's three ports. */
  readonly port: number
  readonly hasStoreData: boolean
  /** The URLs of the members that fleetd has saved. `peers` is undefined if it never was a member with peers. */
  readonly saved: { readonly peers: readonly string[] | undefined; readonly clients: readonly string[] }
  /** On a member, the store IDs of the members that its copy of the store has. Absent if fleetd has not saved them. */
  readonly storeMemberIds?: readonly string[] | undefined
  /** On a member from an old disk image: the peer URLs and the CAs of its cluster, as a member has proved them. */
  readonly fence?: { readonly peers: readonly string[]; readonly authorities: readonly string[] } | undefined
  /** On an agent: it remembers a state of the store, and follows no store that lacks it. */
  readonly hasSeenStore?: boolean | undefined
  /** Undefined without a certificate file. A damaged file has neither field. */
  readonly certificate: { readonly holder?: string | undefined; readonly address?: string | undefined } | undefined
  /** The fingerprints of the CAs that the machine trusts, and of all that its cluster has had, oldest first. */
  readonly authorities: { readonly trusted: readonly string[]; readonly history: readonly string[] }
  /** False without systemd, or with another fleet.conf than the package's: the operator then runs fleetd. */
  readonly isManaged: boolean
  readonly isFleetdActive: boolean
  readonly kvd: { readonly isActive: boolean; readonly isEnabled: boolean; readonly hasData: boolean }
}

/** How a machine asks for a certificate. With a token among the facts, `urls` has only the token's. */
export type Application = {
  /** Join endpoints, tried in order. */
  readonly urls: readonly string[]
  readonly localAddress: string | undefined
  /** The key in `trust_dir` is another machine's. */
  readonly needsNewKey: boolean
  /** Which members are worth waiting for: those that say that they are not ready, or also those that do not listen yet. */
  readonly waitsFor: 'none' | 'unready' | 'unready-or-closed'
}

/** The members' answer to an `Application`. */
export type Admission =
  /** `granted`: the machine has the certificate. `foreseen`: a member would grant it. */
  | ({ readonly kind: 'foreseen' | 'granted'; readonly etcdCredentials?: EtcdCredentials | undefined } & JoinPreview)
  /** No member has admitted the machine: one line for each. `isUnready` if one was still starting when the wait ended. */
  | { readonly kind: 'failed'; readonly failures: readonly string[]; readonly isUnready: boolean }

/** A fact that costs time, a request or a prompt. A plan asks for it only when it needs it. The answer is `Facts[kind]`. */
export type Question =
  /** The address of this machine: the given one, the first of `current` that it has, or the source of the route `toward` a host. */
  | {
      readonly kind: 'address'
      readonly given?: string | undefined
      readonly current?: readonly string[]
      readonly toward?: string | undefined
      /** Without `toward`: an address that the cluster has had. The default route decides only if none leads there. */
      readonly near?: string | undefined
    }
  /** The first of these addresses that the machine has. */
  | { readonly kind: 'keptAddress'; readonly candidates: readonly string[] }
  | { readonly kind: 'kvdMembers' }
  | { readonly kind: 'etcd'; readonly request: EtcdRequest }
  | { readonly kind: 'takenPorts'; readonly address: string; readonly ports: readonly number[] }
  | { readonly kind: 'keptOut' }
  | { readonly kind: 'token' }
  | { readonly kind: 'isForeignToken'; readonly token: JoinToken; readonly localAddress: string | undefined }
  | { readonly kind: 'check'; readonly token: JoinToken; readonly localAddress: string | undefined }
  /** Listens on `ports`, and checks the network in both directions. */
  | {
      readonly kind: 'unusablePorts'
      readonly token: JoinToken
      readonly localAddress: string | undefined
      readonly address: string
      readonly ports: readonly number[]
      /** On a member, its own fleetd has the ports, and answers the calls of the others. */
      readonly acceptsUsedPorts: boolean
    }
  | { readonly kind: 'admission'; readonly application: Application }
  | { readonly kind: 'backup'; readonly request: RequestOf<'restore'> }
  | { readonly kind: 'liveMembers'; readonly addresses: readonly string[]; readonly machines: readonly string[] }
  | { readonly kind: 'quorum'; readonly peers: readonly string[] }
  | { readonly kind: 'holderAtOldAddress'; readonly url: string }
  | { readonly kind: 'missingCaKey' }

/** The answer to each `Question`. `null` is the answer "none". */
export type Answers = {
  readonly address: Result<string, Refusal>
  /** Comes with `address`: the other addresses of its interface. */
  readonly passedOver?: readonly string[]
  readonly keptAddress: string | null
  /** The number of members of this machine's kvd. */
  readonly kvdMembers: number
  readonly etcd: Result<
    {
      readonly servers: readonly string[]
      readonly credentials: EtcdCredentials
      /** A cluster is paused if it has moved away, or has begun to move here. */
      readonly content: 'none' | 'cluster' | 'paused-cluster'
      /** It also serves a client without credentials. */
      readonly isOpen: boolean
    },
    Refusal
  >
  /** As `unusablePorts`, for the first member. */
  readonly takenPorts: Answers['unusablePorts']
  /** fleetd's words, if it is kept out of the cluster because another live machine has its ID. */
  readonly keptOut: { readonly message: string; readonly remedy: string } | null
  readonly token: JoinToken
  /** Whether the token is of another cluster than this machine. */
  readonly isForeignToken: boolean
  /** `skewMs` is the difference between the member's clock and this machine's. */
  readonly check: JoinCheck & { readonly skewMs: number }
  /** The ports on which this machine cannot listen, with error codes such as `EADDRINUSE`. */
  readonly unusablePorts: readonly { readonly port: number; readonly code: string }[]
  readonly admission: Admission
  /** `caAgeMs` is the age of the backup's newest CA now. */
  readonly backup: Result<ClusterBackup & { readonly caAgeMs: number }, Refusal>
  /** The addresses at which one of the machines answers. */
  readonly liveMembers: readonly string[]
  /** `with-this-member`: fleetd is stopped here, and enough others answer to make a quorum with it. */
  readonly quorum: 'present' | 'with-this-member' | 'absent'
  /** The ID of the machine that answers at the URL. */
  readonly holderAtOldAddress: string | null
  /** The path of this member's copy of the CA, if that lacks the key. */
  readonly missingCaKey: string | null
}

export type Facts = { readonly machine: Machine } & Partial<Answers>
