/** For ajv where a schema holds few values: time spent on making its code faster would be lost. */
export const CHECK_ONCE = { strict: false, code: { optimize: false } } as const
