/** A time in this computer's time zone: `2026-01-02 02:10:04`. */
export function formatLocalTime(timeMs: number): string {
  const shifted = new Date(timeMs - new Date(timeMs).getTimezoneOffset() * 60_000)
  return Number.isNaN(shifted.getTime()) ? '-' : shifted.toISOString().slice(0, 19).replace('T', ' ')
}
