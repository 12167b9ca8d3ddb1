/**
 * A branded (nominal) type: a `Base` that the compiler keeps apart from other brands, such as `type MachineId =
 * Brand<string, 'MachineId'>`. Only one parse function per brand should cast to it.
 *
 * The key is a string, not a unique symbol, because each public package has its own copy of this type.
 */
export type Brand<Base, Name extends string> = Base & { readonly '~brand': Name }
