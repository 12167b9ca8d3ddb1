/** The path, title and icon of each screen in the navigation and the palette. */
export const screens = [
  ['/', 'Overview', 'overview'],
  ['/applications', 'Applications', 'application'],
  ['/units', 'Units', 'unit'],
  ['/machines', 'Machines', 'machine'],
  ['/logs', 'Logs', 'log'],
  ['/usage', 'Usage', 'usage'],
  ['/names', 'Names', 'name'],
  ['/secrets', 'Secrets', 'secret'],
  ['/what-if', 'What if', 'what-if'],
  ['/events', 'Events', 'events'],
  ['/reboots', 'Reboots', 'reboot'],
  ['/rebalance', 'Rebalance', 'balance'],
  ['/store', 'Store', 'store'],
  ['/access', 'Access', 'lock'],
] as const
