/** Loads the handler of `what-if`. Most daemons never need it, and it brings most of `@cluster/fleet-ops`. */
export const importWhatIf = () => import('./what-if.ts')
