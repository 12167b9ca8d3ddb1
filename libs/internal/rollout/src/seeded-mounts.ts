/**
 * Each start of a unit writes that unit's version of the submitted files into its writable relative mounts. So the users of
 * one mount must go back together, or the last one to start would decide which files all of them see.
 */
import type { UnitOption } from '@cluster/unit-file/internal'

/** The key in [Unit] with which `apply` notes a mount and its submitted files. Its value is `MOUNT FILES`, two hashes. */
export const seedKey = 'X-Seed'

type Options = readonly UnitOption[]

const seedsOf = (options: Options) => options.flatMap(({ name, value }) => (name === seedKey ? [value.split(' ')] : []))

/** Whether two units would write different files into the same mount. */
export const seedDifferently = (one: Options, other: Options): boolean =>
  seedsOf(one).some(([mount, files]) => seedsOf(other).some((seed) => seed[0] === mount && seed[1] !== files))
