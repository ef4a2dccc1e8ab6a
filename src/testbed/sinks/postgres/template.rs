//! How PostgreSQL's data directory is prepared.

use crate::relational::template::Recipe;

pub(super) const RECIPE: Recipe = Recipe {
    name: "postgres",
    script: SCRIPT,
    files: &[("capture.sql", include_str!("capture.sql"))],
};

/// The arguments are PostgreSQL's executable, the user, the database, the server's options, and the files of `init`.
const SCRIPT: &str = r#"bin=${1%/*} user=$2 database=$3 options=$4
shift 4
"$bin/initdb" data --username postgres --auth trust --encoding UTF8 --locale C --wal-segsize 1 --no-sync >/dev/null
printf 'host %s all all trust\n' all replication >> data/pg_hba.conf
for each in template0 template1 postgres; do
    "$bin/postgres" --single -j -F -D data -c exit_on_error=on -c log_checkpoints=off $each <capture.sql >/dev/null
done
"$bin/pg_ctl" start -D data -s -l log -o "$options -k /tmp -c listen_addresses= -c fsync=off" || { cat log >&2; exit 1; }
sql() { "$bin/psql" -h /tmp -X -q -v ON_ERROR_STOP=1 "$@"; }
[ "$user" = postgres ] || sql -U postgres -c "create role \"$user\" superuser login"
[ "$database" = postgres ] || sql -U postgres -c "create database \"$database\" owner \"$user\""
cd init
for file; do
    case $file in
    *.sh) PATH=$bin:$PATH PGHOST=/tmp POSTGRES_USER=$user POSTGRES_DB=$database bash "./$file" ;;
    *.gz) gzip -df "./$file"; sql -U "$user" -d "$database" -f "./${file%.gz}" ;;
    *) sql -U "$user" -d "$database" -f "./$file" ;;
    esac
done
"$bin/pg_ctl" stop -D ../data -s"#;
