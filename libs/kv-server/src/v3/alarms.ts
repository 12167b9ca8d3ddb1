import type { Alarm } from '@cluster/kv-store'

/** etcd's name for each type of alarm. */
export const alarmNames = { 'no-space': 'NOSPACE', corrupt: 'CORRUPT' } as const satisfies Record<Alarm['type'], string>
