import type { Tone } from '@cluster/cluster-view'

const circle = 'M2 8a6 6 0 1 0 12 0A6 6 0 1 0 2 8'
const square = (x: number, y: number, width = 4.5) =>
  `M${x + 1.2} ${y}h${width - 2.4}q1.2 0 1.2 1.200v2.100q0 1.2-1.2 1.200h${2.4 - width}q-1.2 0-1.2-1.200v-2.100q0-1.2 1.2-1.2`
const ring = (x: number, y: number, r: number) =>
  `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`

/** Outlines on a grid of 16. The first five are the shapes of the tones. */
const paths = {
  failed: `${circle}M6 6l4 4M10 6l-4 4`,
  waiting: circle,
  progress: `${circle}M8 5.200a2.8 2.8 0 0 1 0 5.600zM9.3 6.500v3`,
  ok: `${circle}M5.5 8.200l1.8 1.8 3.2-3.7`,
  idle: `${circle}M5.3 8h5.4`,
  overview: `${square(2.5, 2.5)}${square(9, 2.5)}${square(2.5, 9)}${square(9, 9)}`,
  application: 'M8 2.500l5.5 3L8 8.500l-5.5-3zM2.5 8.200l5.5 3 5.5-3M2.5 10.800l5.5 3 5.5-3',
  unit: 'M8 2l5.2 3v6L8 14l-5.2-3V5zM3 5.200l5 2.8 5-2.800M8 8v6',
  machine: `${square(2.5, 2.5, 11)}${square(2.5, 9, 11)}M5 4.750h.1M5 11.250h.1`,
  'what-if': `${ring(4.5, 12.3, 1.7)}${ring(11.5, 4, 1.7)}M4.5 2.300v8.200M11.5 5.800c0 3.5-3 3.2-5.6 5.3`,
  events: 'M2 8h2.500l2-4.5 3 9 2-4.500H14',
  log: 'M3 4h10M3 6.700h7M3 9.300h10M3 12h5',
  usage: 'M2.500 2.500v11h11M5 10l2.500-3.500 2.500 2L13.500 4',
  store: 'M3 4a5 1.9 0 1 0 10 0A5 1.9 0 1 0 3 4v8c0 1 2.2 1.9 5 1.900s5-.9 5-1.900V4M3 8c0 1 2.2 1.9 5 1.900S13 9 13 8',
  name: `${circle}M2 8h12M8 2c-3.200 3.200-3.200 8.800 0 12M8 2c3.200 3.200 3.200 8.800 0 12`,
  secret: `${ring(5.3, 10.7, 2.8)}M7.300 8.700L13 3M11 5l1.800 1.800`,
  reboot: 'M13.200 9.400A5.400 5.400 0 1 1 12.400 4.900M12.900 2.200v3.100H9.800',
  balance: 'M2.500 5h10M10 2.500L12.500 5 10 7.500M13.500 11h-10M6 8.500L3.500 11 6 13.500',
  lock: 'M5 7h6q1.5 0 1.5 1.500V12q0 1.5-1.5 1.500H5q-1.5 0-1.5-1.500V8.500Q3.5 7 5 7M5.5 7V5a2.5 2.5 0 0 1 5 0v2',
  user: `${ring(8, 5.5, 2.5)}M3.3 13.500c.6-2.2 2.4-3.2 4.7-3.200s4.1 1 4.7 3.2`,
  search: `${ring(7.2, 7.2, 4.2)}M10.4 10.400l3 3`,
  theme: `${circle}M8 2v12M8 5.500l2.800-2.800M8 9l4.800-4.600M8 12.500l5.900-5.600`,
  keys: 'M3.500 4h9Q14 4 14 5.500v5q0 1.500-1.500 1.500h-9Q2 12 2 10.500v-5Q2 4 3.500 4M5 6.700h.1M8 6.700h.1M11 6.700h.1M5.500 9.400h5',
  check: 'M3.5 8.500l3 3 6-7',
  arrow: 'M3 8h10M9.5 4.500L13 8l-3.5 3.5',
  plus: 'M8 3.500v9M3.5 8h9',
  close: 'M4.5 4.500l7 7M11.5 4.500l-7 7',
  down: 'M4.5 6.500L8 10l3.5-3.5',
  right: 'M6.5 4.500L10 8l-3.5 3.5',
  copy: 'M7 5.500h5q1.5 0 1.5 1.500v5q0 1.5-1.5 1.500H7q-1.5 0-1.5-1.500V7Q5.5 5.5 7 5.500M3 10.300V4a1.5 1.5 0 0 1 1.5-1.500h5.8',
  logo: [0.4, 1.4].map((r) => `${ring(8, 4.7, r)}${ring(4.4, 10.8, r)}${ring(11.6, 10.8, r)}`).join(''),
} as const

export type IconName = keyof typeof paths

/** A decorative icon: the text beside it carries the meaning. */
export const Icon = ({ name, tone }: { readonly name: IconName; readonly tone?: Tone | undefined }) => (
  <svg className="icon" viewBox="0 0 16 16" aria-hidden="true" data-tone={tone}>
    <path d={paths[name]} strokeDasharray={name === 'waiting' ? '2.3 2.41' : undefined} />
  </svg>
)
