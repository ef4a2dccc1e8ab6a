# Makes MariaDB's data directory. `Recipe` describes the arguments.
server=$1 user=$2 database=$3
options='--defaults-file="$PWD/my.cnf" --datadir="$PWD/data"'$4
shift 4
export PATH="${server%/*}/../bin:$PATH"
fail() { cat log >&2; exit 1; }
eval "mariadb-install-db $options --skip-test-db --skip-name-resolve --auth-root-authentication-method=normal" >log 2>&1 || fail
eval "exec \"\$server\" $options --skip-networking" 2>log &
until mariadb --no-defaults -S /run/mysql.sock -u root -e '' 2>/dev/null; do kill -0 $! || fail; sleep 0.2; done

# All sessions use the account `retrial`, whatever becomes of the passwords of the others.
mariadb --no-defaults -S /run/mysql.sock -u root -e "
    create user if not exists retrial, root, \`$user\`;
    grant all on *.* to retrial, root, \`$user\` with grant option;
    drop user if exists root@\`$(uname -n)\`;
    drop database if exists sys;
    truncate mysql.help_topic;
    create database if not exists \`$database\`"
mkdir /run/bin
printf '#!/bin/sh\nexec "%s" --no-defaults --default-character-set=utf8mb4 "$@" %s\n' "$(command -v mariadb)" \
    '-h localhost --protocol=socket -S /run/mysql.sock -u retrial --password=' >/run/bin/mariadb
chmod +x /run/bin/mariadb
ln -s mariadb /run/bin/mysql
export PATH="/run/bin:$PATH" MYSQL_USER="$user" MYSQL_DATABASE="$database" MARIADB_USER="$user" MARIADB_DATABASE="$database"

# The script of a container image may create the user or the database, which exist here already.
tolerate="s/^\s*create\s+(database|schema|user)\s+([\`'\"]?($database|$user)\b)/create \1 if not exists \2/I"
sql() { sed -E -e s/utf8mb4_0900_ai_ci/utf8mb4_general_ci/g -e "$tolerate" "./$1" | mariadb "$database" || { echo "in $1" >&2; exit 1; }; }
cd init
for file; do
    case $file in
    *.sh) bash "./$file" ;;
    *.gz) gzip -df "./$file"; sql "${file%.gz}" ;;
    *) sql "$file" ;;
    esac
done
kill $!
wait $!
cp ../my.cnf ../data/retrial.cnf
