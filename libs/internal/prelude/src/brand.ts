declare const brand: unique symbol

/**
 * A branded (nominal) type: a `Base` that the compiler keeps apart from other brands, such as `type MachineId =
 * Brand<string, 'MachineId'>`. Only one parse function per brand should cast to it.
 */
export type Brand<Base, Name extends string> = Base & { readonly [brand]: Name }
