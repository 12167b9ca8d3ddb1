/** The end-to-end tests of etcd 3.5 that kvd does not pass. docs/compatibility/etcd-v3.md says the same to users. */

/** Clients or their operators can see these differences. */
export const differences: Readonly<Record<string, string>> = {
  TestCtlV3DefragOffline: 'kvd has no bbolt file to defragment',
  TestCtlV3DefragOfflineEtcdutl: 'kvd has no bbolt file to defragment',
  TestV2CurlIssue5182: 'a right to /foo/* is no right to /foo, also with a slash after it',
}

/** Tests of how etcd is built, by what they need. They are not run. */
export const notApplicable: Readonly<Record<string, RegExp>> = {
  "they change or copy the files in a member's data directory":
    /^Test(EtcdCorruptHash|(Periodic|CompactHash)CheckDetects?Corruption(Interrupt)?|HTTPLivezReadyzHandler|UtlCtlV2Backup)$/,
  "they wait for a line of etcd's or Go's log":
    /^Test(ServerJsonLogging|ConnectionRejectMessage|BootstrapDefragFlag|V2Deprecation|GrpcProxyAutoSync|EtcdPeer(CN|MultiCN|Name)Auth)$/,
  'their members talk over unix sockets': /^Test(EtcdUnixPeers|ClusterVersion|MixVersionsSnapshotByAddingMember)$/,
  'they expect the clients of the gateway to share one gRPC connection': /^TestV3Curl_MaxStreams_ReachLimit_/,
  'they assert on wall time under load, and etcd fails them on two cores': /^TestWatchDelayFor/,
}
