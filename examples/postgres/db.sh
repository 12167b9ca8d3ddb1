# Starts, backs up and upgrades the database of db.service: sh db.sh start | backup | upgrade VERSION
#
# The data decides which PostgreSQL runs. Each major version has a directory, such as /var/lib/store/15, which gets its
# name only when it is complete, and the highest one counts. So a restore also brings back the version of its snapshot.
set -eu
cd "$STATE_DIRECTORY"

fail() { echo "$1" >&2; exit 1; }
highest() { grep -x '[0-9][0-9]*' | sort -n | tail -n 1; }

# Sets $bin to the programs of a version.
use() {
  bin=/usr/lib/postgresql/$1/bin
  [ -x "$bin/postgres" ] || fail "PostgreSQL $1 is not installed on $(hostname): apt install postgresql-$1"
}

# Keeps a start and an upgrade apart. The server inherits the lock.
lock() { exec 9< .; flock --nonblock 9 || fail "$1"; }

create_new() {
  rm -rf new
  "$bin/initdb" --pgdata new --locale C.UTF-8 --data-checksums --auth-local peer --auth-host scram-sha-256 --no-instructions
  echo 'host all all samenet scram-sha-256' >> new/pg_hba.conf
}

# Replays the log, sets the password from the secret, and shuts down cleanly. The options keep the password out of the log.
recover_and_set_password() {
  "$bin/postgres" --single -D "$version" -c exit_on_error=on -c log_error_verbosity=terse \
    -c default_transaction_read_only=off -c synchronous_commit=local template1 > /dev/null <<END
DO \$\$ BEGIN EXECUTE format('ALTER ROLE postgres PASSWORD %L', rtrim(pg_read_file('$CREDENTIALS_DIRECTORY/db-password'), E'\r\n')); END \$\$
END
}

version=$(ls | highest)
case ${1:-} in
  start)
    lock 'An upgrade is running.'
    rm -rf new
    if [ -z "$version" ]; then
      version=$(ls /usr/lib/postgresql/*/bin/postgres | cut -d / -f 5 | highest)
      use "$version"
      create_new
      mv new "$version"
      sync .
    fi
    use "$version"
    # A standby is read-only, and has the password of its primary.
    [ -e "$version/standby.signal" ] || recover_and_set_password
    exec "$bin/postgres" -D "$version" -h '*' -k "$PGHOST"
    ;;
  backup)
    use "$version"
    # A full disk would stop the database.
    needed=$(($(du -sm "$version" 2> /dev/null | cut -f 1) * 11 / 10 + 64))
    [ "$(df -m --output=avail . | tail -n 1)" -gt "$needed" ] || fail "The copy needs $needed MiB of free space in $PWD."
    "$bin/pg_basebackup" --pgdata ".fleet-copy/$version" --checkpoint fast
    # The directories of earlier versions are saved empty.
    for earlier in [0-9]*; do mkdir -p ".fleet-copy/$earlier"; done
    ;;
  upgrade)
    [ "${2:-0}" -gt "$version" ] || fail "The data is of PostgreSQL $version. Name a higher version, or restore a backup to go back."
    lock 'The database runs. Stop it first: fleetctl stop db'
    use "$version"
    recover_and_set_password
    old=$bin
    use "$2"
    create_new
    cp "$version/pg_hba.conf" "$version/pg_ident.conf" "$version/postgresql.auto.conf" new
    # pg_upgrade puts its sockets and scripts into the current directory.
    (cd new && "$bin/pg_upgrade" --old-bindir "$old" --old-datadir "../$version" --new-datadir .)
    mv new "$2"
    sync .
    echo "When all is well, delete the old data: fleetctl exec db -- rm -r $PWD/$version"
    ;;
  *) fail 'Usage: sh db.sh start | backup | upgrade VERSION' ;;
esac
