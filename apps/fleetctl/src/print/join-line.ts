/** The shell line with which a machine joins. The token goes through stdin, because every user can read a command line. */
export const joinLine = ({ token, role }: { readonly token: string; readonly role: string }): string =>
  `echo '${token}' | fleetctl cluster join${role === 'member' ? ' --store' : ''} && systemctl enable --now fleetd`
