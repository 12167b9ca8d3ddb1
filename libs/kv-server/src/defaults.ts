/** The settings of a member that is given none. They are etcd's. */
export const defaultMember = {
  name: 'default',
  peerUrls: ['http://localhost:2380', 'http://localhost:7001'],
  clusterToken: 'etcd-cluster',
  clusterVersion: '2.3.0',
}
