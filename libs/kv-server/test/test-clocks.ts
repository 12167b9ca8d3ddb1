/** A clock that jumps: whatever is put off happens at once. */
export function createAutoAdvancingClock() {
  let nowMs = 0
  return {
    monotonicMs: () => nowMs,
    timers: {
      after: (ms: number, callback: () => void) => {
        nowMs += ms
        callback()
        return () => undefined
      },
    },
  }
}

/** A clock and timers that stand still until they are moved. */
export function createStandingClock() {
  let nowMs = 0
  const timers: { readonly atMs: number; readonly callback: () => void }[] = []
  return {
    monotonicMs: () => nowMs,
    timers: {
      after: (ms: number, callback: () => void) => {
        timers.push({ atMs: nowMs + ms, callback })
        return () => undefined
      },
    },
    pass: (ms: number) => {
      nowMs += ms
      for (const timer of timers.filter(({ atMs }) => atMs <= nowMs)) {
        timers.splice(timers.indexOf(timer), 1)
        timer.callback()
      }
    },
  }
}
