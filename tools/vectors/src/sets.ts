/** The sets that can be run, by name. */
import { cloudConfig } from './sets/cloud-config.ts'
import { compose } from './sets/compose.ts'
import { corpus } from './sets/corpus.ts'
import { dropins } from './sets/dropins.ts'
import { etcdV2 } from './sets/etcd-v2.ts'
import { etcdV3, etcdV3Gateway } from './sets/etcd-v3.ts'
import { etcdctlV2 } from './sets/etcdctl-v2.ts'
import { etcdctlV3 } from './sets/etcdctl-v3.ts'
import { execLines } from './sets/exec-lines.ts'
import { flannelAllocator } from './sets/flannel-allocator.ts'
import { flannelConfig } from './sets/flannel-config.ts'
import { flannelLab } from './sets/flannel-lab.ts'
import { fleetAgent } from './sets/fleet-agent.ts'
import { fleetApi } from './sets/fleet-api.ts'
import { fleetRegistry } from './sets/fleet-registry.ts'
import { fleetScheduler } from './sets/fleet-scheduler.ts'
import { fleetctl, fleetctlLab } from './sets/fleetctl.ts'
import { quadlet } from './sets/quadlet.ts'
import { raftConfiguration } from './sets/raft-configuration.ts'
import { raftQuorum } from './sets/raft-quorum.ts'
import { raftScenarios } from './sets/raft-scenarios.ts'
import { specifiers } from './sets/specifiers.ts'
import { unitNames } from './sets/unit-names.ts'
import { unitSyntax } from './sets/unit-syntax.ts'
import { unitValues } from './sets/unit-values.ts'
import { xfleetOptions } from './sets/xfleet-options.ts'
import type { VectorSet } from './vector-set.ts'

export const vectorSets: readonly VectorSet[] = [
  unitSyntax,
  unitValues,
  execLines,
  unitNames,
  specifiers,
  dropins,
  xfleetOptions,
  quadlet,
  compose,
  fleetScheduler,
  fleetAgent,
  fleetApi,
  fleetRegistry,
  fleetctl,
  fleetctlLab,
  flannelConfig,
  flannelAllocator,
  raftQuorum,
  raftConfiguration,
  raftScenarios,
  etcdV2,
  etcdctlV2,
  etcdctlV3,
  etcdV3,
  etcdV3Gateway,
  flannelLab,
  cloudConfig,
  corpus,
]
