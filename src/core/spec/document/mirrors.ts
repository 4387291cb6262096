import * as z from 'zod'
import { httpUrl, withoutCredentials } from '../notation.ts'

/** Far more than any site needs. */
const MAX_MIRRORS = 100

const prefixes = (what: string) =>
  z
    .record(
      z.string().regex(/^(?:https?|oci):\/\/\S+$/, 'is not a URL prefix'),
      z
        .string()
        .regex(/^(?:https?|oci):\/\/\S+$/, 'must be a URL')
        .refine(...withoutCredentials),
    )
    .refine((entries) => Object.keys(entries).length <= MAX_MIRRORS, `must have at most ${MAX_MIRRORS} entries`)
    .default({})
    .describe(`${what}: maps an upstream URL prefix to a mirror URL prefix. The longest matching prefix wins.`)

export const mirrors = z
  .strictObject({
    packages: prefixes('apt repositories and their keys'),
    binaries: prefixes('Binaries'),
    charts: prefixes('Helm chart repositories'),
    manifests: prefixes('Upstream manifest files'),
    containerImages: z
      .record(z.string().regex(/^[a-z0-9.-]+(?::[0-9]+)?$/, 'is not a registry host'), httpUrl)
      .refine((entries) => Object.keys(entries).length <= MAX_MIRRORS, `must have at most ${MAX_MIRRORS} entries`)
      .default({})
      .describe(
        "Container images: maps a registry host such as `docker.io` to a mirror URL. The URL's path is a project (`/hub`) or, if it has a `v2` segment, the API root (`/v2/hub`).",
      ),
    osImages: prefixes('Operating system images'),
  })
  .prefault({})
  .describe('Mirrors to download from instead of upstream, for sites with a cache or without Internet access.')
