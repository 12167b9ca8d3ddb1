/** All planted bugs, by topic. */
import { accessBugs } from './bugs/access.ts'
import { addressBugs } from './bugs/addresses.ts'
import { dataBugs } from './bugs/data.ts'
import { dataCommandBugs } from './bugs/data-commands.ts'
import { dataOwnerBugs } from './bugs/data-owners.ts'
import { guideBugs } from './bugs/guides.ts'
import { hostBugs } from './bugs/hosts.ts'
import { idleBugs } from './bugs/idle.ts'
import { imageBugs } from './bugs/images.ts'
import { invariantBugs } from './bugs/invariants.ts'
import { largeFileBugs } from './bugs/large-files.ts'
import { leaseBugs } from './bugs/leases.ts'
import { memoryBugs } from './bugs/memory.ts'
import { oldImageBugs } from './bugs/old-images.ts'
import { operatorBugs } from './bugs/operator.ts'
import { placementBugs } from './bugs/placement.ts'
import { replicationBugs } from './bugs/replication.ts'
import { resticBugs } from './bugs/restic.ts'
import { rolloutBugs } from './bugs/rollout.ts'
import { secretBugs } from './bugs/secrets.ts'
import { statusBugs } from './bugs/status.ts'
import { stolenMachineBugs } from './bugs/stolen-machine.ts'
import { streamBugs } from './bugs/streams.ts'
import { upgradeBugs } from './bugs/upgrades.ts'
import type { Mutation, PlantedBug } from './planted-bug.ts'

const simulated = (mutations: readonly Mutation[], section: string, title: string): readonly PlantedBug[] =>
  mutations.map((mutation) => ({
    ...mutation,
    promise: ['tools/simulate/README.md', section],
    test: ['tools/simulate/test/seeds.test.ts', title],
    sample: 'full',
  }))

export const plantedBugs = Object.entries({
  invariants: invariantBugs,
  guides: guideBugs,
  placement: placementBugs,
  'data-commands': dataCommandBugs,
  'data-owners': dataOwnerBugs,
  secrets: secretBugs,
  access: accessBugs,
  'stolen-machine': stolenMachineBugs,
  streams: streamBugs,
  'large-files': largeFileBugs,
  images: imageBugs,
  'old-images': oldImageBugs,
  hosts: hostBugs,
  idle: idleBugs,
  memory: memoryBugs,
  addresses: addressBugs,
  status: statusBugs,
  restic: resticBugs,
  operator: operatorBugs,
  data: dataBugs,
  upgrades: upgradeBugs,
  leases: leaseBugs,
  rollout: simulated(rolloutBugs, '## Rollouts', 'rollouts violate no invariant'),
  replication: simulated(replicationBugs, '## Invariants', 'clusters violate no invariant'),
}).flatMap(([topic, bugs]) => bugs.map((bug) => ({ ...bug, topic })))
