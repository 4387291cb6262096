/** Holds the format version of /var/lib/slipway. It is not part of the host recipe, so writing it changes no plan. */
export const HOST_FORMAT_FILE = '/var/lib/slipway/format'
