/** Ajv options for schemas that validate only a few values, where optimizing the generated code wastes time. */
export const CHECK_ONCE = { strict: false, code: { optimize: false } } as const
