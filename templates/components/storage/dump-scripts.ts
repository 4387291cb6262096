// The shell scripts of the pods that dump and restore PostgreSQL. The containers of a pod share the directory WORK.
// libpq reads PGHOST and the rest; rclone reads the remote `dumps` from RCLONE_CONFIG_DUMPS_*.

const START = `set -eu
umask 077
cd "$WORK"
`

/** rclone takes a password only in its own encoding. printf is a builtin, so no process has it as an argument. */
const START_RCLONE = `${START}RCLONE_CONFIG_DUMPS_PASSWORD=$(printf '%s\\n' "$PASSWORD" | rclone obscure -)
export RCLONE_CONFIG_DUMPS_PASSWORD
`

const PSQL = 'psql --no-psqlrc --no-password --quiet --tuples-only --no-align --set ON_ERROR_STOP=1'

/** A termination message holds 4096 bytes, and a name takes up to 43. */
export const MAX_LISTED_DUMPS = 90

/** The restore found tables, and `OVERWRITE` is not `yes`. psql itself exits with 1 to 3. */
export const EXIT_NOT_EMPTY = 20

/**
 * Writes the dump and reads all of it back. The file `name` comes last, so that the upload finds only a complete dump.
 * The name ends in the server's system identifier, which differs in a rebuilt cluster.
 */
const dump = `${START}server=$(${PSQL} --command 'SELECT system_identifier FROM pg_control_system()')
time=$(date -u +%Y%m%dT%H%M%SZ)
pg_dump --no-password --format custom --file dump
pg_restore --file /dev/null dump
echo "$time-$server.dump" > name
`

/**
 * S3 shows an object only once all of it has arrived. Only this server's dumps are pruned, so that those of an empty,
 * rebuilt database never displace the ones that it is to be restored from. A key that may not delete is no failure.
 */
const upload = `${START_RCLONE}name=$(cat name)
rclone copyto --no-check-dest dump "dumps:$name"
echo "$name" > "$REPORT"
rclone lsf --files-only --include "*-\${name#*-}" dumps: | grep -vxF "$name" | sort -r | tail -n "+$KEEP" |
  while read -r old; do
    rclone deletefile "dumps:$old" || echo "$old was not deleted" >&2
  done
`

const list = `${START_RCLONE}rclone lsf --files-only --include '*.dump' dumps: > names
sort -r names | head -n ${MAX_LISTED_DUMPS} > "$REPORT"
`

/** `copyto` would succeed without copying anything if the name does not exist. */
const download = `${START_RCLONE}rclone lsf --files-only dumps: > names
grep -qxF "$DUMP" names || { echo "the bucket has no dump $DUMP" >&2; exit 1; }
rclone copyto "dumps:$DUMP" dump
`

/** The tables that belong neither to PostgreSQL nor to an extension. */
const COUNT_TABLES = `SELECT count(*) FROM pg_class c
  WHERE relkind IN ('r', 'p') AND relnamespace::regnamespace::text !~ '^(pg_|information_schema$)'
  AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')`

/**
 * Replaces the role's objects in one transaction. Only a pg_restore that has read the whole dump prints its COMMIT.
 * Grants and comments on extensions are left out, because they can need other roles or a superuser.
 * pg_restore starts by setting transaction_timeout, which servers before version 17 reject.
 */
const restore = `${START}tables=$(${PSQL} --command "${COUNT_TABLES}")
[ "$tables" = 0 ] || [ "$OVERWRITE" = yes ] || exit ${EXIT_NOT_EMPTY}
pg_restore --list dump > contents
grep -v '^[0-9]*; 0 0 COMMENT - EXTENSION ' contents > wanted
{
  echo "SET client_min_messages = error; SET lock_timeout = '1min'; BEGIN; DROP OWNED BY CURRENT_USER;"
  pg_restore --single-transaction --no-owner --no-privileges --use-list wanted --file - dump && touch complete
} | { sed '1,/^SET client_encoding /{/^SET transaction_timeout /d;}' && touch filtered; } |
  ${PSQL} --set VERBOSITY=terse > /dev/null
test -e complete
test -e filtered
`

/** How the scripts of a drill report a failure that they recognize. rclone itself exits with 1 to 10. */
export const DRILL_EXITS = { 'no-dump': 21, restore: 22, stale: 23, tables: 24, disk: 25, empty: 26 } as const

/** The object beside the dumps with the number of tables that the last passing drill restored. It outlives the cluster. */
const REFERENCE = 'drill.tables'

/** The reference of a database that the user has accepted as empty. A 0 says only that no drill has seen a table. */
const ACCEPTED = 'accepted'

const FAIL = `fail() { echo "$2" >&2; exit "$1"; }
`

/** A node may have less space than `MAX_KIB`, and live databases may be on the same disk, so half of it stays free. */
const fetch = `${START_RCLONE}${FAIL}rclone lsf --files-only --format ps dumps: > names
newest=$(grep -E '^[0-9]{8}T[0-9]{6}Z--?[0-9]+[.]dump;' names | sort -r | head -n 1)
[ -n "$newest" ] || fail ${DRILL_EXITS['no-dump']} 'the bucket has no dump'
name=$(echo "$newest" | cut -d ';' -f 1)
bytes=$(echo "$newest" | cut -d ';' -f 2)
free=$(df -Pk . | tail -n 1 | tr -s ' ' | cut -d ' ' -f 4)
limit=$((free / 2 < MAX_KIB ? free / 2 : MAX_KIB))
[ $((bytes / 1024)) -lt "$limit" ] || fail ${DRILL_EXITS.disk} "$name is larger than $((limit / 1024)) MiB"
rclone copyto "dumps:$name" dump
if [ "$ACCEPT_TABLES" = yes ]; then echo ${ACCEPTED}
elif grep -q '^${REFERENCE};' names; then rclone cat dumps:${REFERENCE}
else echo 0
fi > reference
echo "$limit" > limit
echo "$name" > name
`

/** No TCP listener, and no durability. Huge pages and parallel workers need memory that a container may be denied. */
const THROWAWAY_SETTINGS = `listen_addresses = ''
unix_socket_directories = '$WORK'
fsync = off
wal_level = minimal
max_wal_senders = 0
min_wal_size = 32MB
max_wal_size = 64MB
shared_buffers = 32MB
huge_pages = off
max_parallel_maintenance_workers = 0
autovacuum = off`

/**
 * Restores the dump into a server of its own. Policies and user mappings are left out, because they name other roles.
 * So are subscriptions and the refresh of materialized views, which could connect to a live server.
 * The kubelet measures a volume only once a minute, so the script does so every second.
 * Partitions do not count as tables, because applications drop old ones.
 */
const drill = `${START}${FAIL}name=$(cat name)
limit=$(cat limit)
export PGDATA="$WORK/data" PGHOST="$WORK" PGUSER=postgres PGDATABASE=postgres
initdb --username postgres --auth-local trust --auth-host reject --encoding UTF8 --locale C --no-sync > /dev/null
echo "${THROWAWAY_SETTINGS}" >> data/postgresql.conf
pg_ctl start --silent --timeout 600 --log server.log || fail 1 "$(cat server.log)"
trap 'pg_ctl stop --silent --mode immediate' EXIT
load() {
  pg_restore --list dump > contents &&
    grep -Ev '^[0-9]+; [0-9]+ [0-9]+ (POLICY|USER MAPPING|MATERIALIZED VIEW DATA) ' contents > wanted &&
    pg_restore --exit-on-error --no-owner --no-privileges --no-comments --no-tablespaces --no-subscriptions \\
      --use-list wanted --dbname postgres dump
}
{ load 2> errors && echo restored || echo failed; } > result &
until [ -s result ]; do
  sleep 1
  [ "$(du -sk . 2> /dev/null | cut -f 1)" -le "$limit" ] ||
    fail ${DRILL_EXITS.disk} "$name needs more than $((limit / 1024)) MiB"
done
[ "$(cat result)" = restored ] || fail ${DRILL_EXITS.restore} "$name: $(head -c 400 errors)"
tables=$(${PSQL} --command "${COUNT_TABLES} AND NOT relispartition")
reference=$(cat reference)
[ "$reference" = ${ACCEPTED} ] || [ $((tables * 2)) -ge "$reference" ] ||
  fail ${DRILL_EXITS.tables} "$name has $tables, and the last drill that passed had $reference"
taken=$(date -u +%s -d "$(echo "$name" | sed -E 's/^(.{8})T(..)(..)(..)Z.*/\\1 \\2:\\3:\\4/')")
age=$(($(date +%s) - taken))
[ "$age" -le "$MAX_AGE" ] || fail ${DRILL_EXITS.stale} "$name is $((age / 3600)) hours old"
[ "$age" -ge -3600 ] || fail ${DRILL_EXITS.stale} "$name is dated in the future, so it hides later dumps"
if [ "$tables" != 0 ]; then echo "$tables" > reference
elif [ "$reference" != ${ACCEPTED} ]; then fail ${DRILL_EXITS.empty} "$name is empty, and no drill has restored a table yet"
fi
echo "$tables" > tables
`

/** Runs only after a drill has passed, so a loss never becomes the reference by itself. */
const record = `${START_RCLONE}rclone copyto --no-check-dest reference dumps:${REFERENCE}
echo "$(cat name) $(cat tables)" > "$REPORT"
`

export const DUMP_SCRIPTS = { dump, upload, list, download, restore, fetch, drill, record } as const
