# Creates the data directory. The arguments are PostgreSQL's executable, the user, the database, the server's options, and
# the files of `init`.
bin=${1%/*} user=$2 database=$3 options=$4
shift 4
"$bin/initdb" data --username postgres --auth trust --encoding UTF8 --locale C --wal-segsize 1 --no-sync >/dev/null
printf 'host %s all all trust\n' all replication >> data/pg_hba.conf
for each in template0 template1 postgres; do
    "$bin/postgres" --single -j -F -D data -c exit_on_error=on -c log_checkpoints=off $each <capture.sql >/dev/null
done
"$bin/pg_ctl" start -D data -s -l log -o "$options -k /tmp -c listen_addresses= -c fsync=off" || { cat log >&2; exit 1; }
sql() { "$bin/psql" -h /tmp -X -q -v ON_ERROR_STOP=1 "$@"; }

# Creates a superuser and its database, unless they exist.
create() {
    sql -U postgres -d postgres -v user="$1" -v database="$2" <<'END'
select format('create role %I', :'user') where not exists (select from pg_roles where rolname = :'user') \gexec
alter role :"user" superuser login;
select format('create database %I owner %I', :'database', :'user')
where not exists (select from pg_database where datname = :'database') \gexec
END
}

# True if a script other than a migration has a statement that creates an object of this kind and name.
creates() {
    grep -rqiE --exclude='*.up.sql' "(^|;|-c +[\"'])\s*create\s+($1)\s+[\\\"]*$2([^-_a-z0-9]|\$)" .
}

cd init
# The scripts of a container image run as that image's variables say, and may create what the program uses.
if [ -n "$POSTGRES_USER$POSTGRES_DB$POSTGRES_PASSWORD" ]; then
    : "${POSTGRES_USER:=postgres}" "${POSTGRES_DB:=$POSTGRES_USER}"
else
    POSTGRES_USER=$user POSTGRES_DB=$database
    if creates 'role|user' "$user"; then POSTGRES_USER=postgres; fi
    if creates database "$database"; then POSTGRES_DB=postgres; fi
fi
export POSTGRES_USER POSTGRES_DB
create "$POSTGRES_USER" "$POSTGRES_DB"
created=
for file; do
    case $file in
    *.up.sql)
        [ -n "$created" ] || create "$user" "$database"
        created=yes
        sql -U "$user" -d "$database" -f "./$file" ;;
    *.sh) PATH=$bin:$PATH PGHOST=/tmp PGUSER=${PGUSER:-postgres} bash "./$file" ;;
    *.gz) gzip -df "./$file"; sql -U "$POSTGRES_USER" -d "$POSTGRES_DB" -f "./${file%.gz}" ;;
    *) sql -U "$POSTGRES_USER" -d "$POSTGRES_DB" -f "./$file" ;;
    esac
done
create "$user" "$database"
"$bin/pg_ctl" stop -D ../data -s
