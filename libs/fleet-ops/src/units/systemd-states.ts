/** The load, active and sub states of systemd 252, from `systemctl --state=help`. */
export const systemdStates: readonly string[] = [
  'stub loaded not-found bad-setting error merged masked',
  'active reloading inactive failed activating deactivating maintenance',
  'dead condition start-pre pulling start start-post running exited reload stop stop-watchdog stop-sigterm stop-sigkill',
  'stop-post final-watchdog final-sigterm final-sigkill auto-restart cleaning',
  'start-chown listening stop-pre stop-pre-sigterm stop-pre-sigkill waiting elapsed',
  'mounting mounting-done mounted remounting unmounting remounting-sigterm remounting-sigkill unmounting-sigterm unmounting-sigkill',
  'tentative plugged',
].flatMap((words) => words.split(' '))
