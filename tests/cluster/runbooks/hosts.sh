# Hosts on this machine: host N has the address $NETWORK.N, and its files below hosts/.

# Rewrites the paths and addresses of a command or a file for $host. The mail relay is $NETWORK.25.
localise() {
    sed "s,/etc/,$HOME/hosts/$host/etc/,g; s,/var/lib/,$HOME/hosts/$host/,g
         s,0\.0\.0\.0,$host,g; s,node-\(.\)\.example\.internal,$NETWORK.\1,g
         s,^host = \"smtp\..*,host = \"$NETWORK.25\",; s,^port = 587,port = 2525\nsecurity = \"plaintext\","
}

# Gives $host the directories and the unit of the Debian package.
install_package() {
    mkdir -p "$HOME/hosts/$host/etc/baton" "$HOME/hosts/$host/etc/systemd/system"
    localise < "$HOME/cluster/systemd/baton.service" > "$HOME/hosts/$host/etc/systemd/system/baton.service"
}

ssh() (
    host=${1#root@}
    shift
    install_package
    cd "$HOME/hosts/$host"
    export BATON_CONTEXTS="$PWD/contexts.toml"
    eval "$(echo "$*" | localise)"
)

scp() (
    target=${2#root@}
    host=${target%%:*}
    install_package
    localise < "$1" > "$(echo "${target#*:}" | localise)"
)

# Starts or stops what the unit says. The time limit ends the nodes of a test that was killed.
systemctl() {
    [ "$1" != restart ] || systemctl stop
    if [ "$1" = stop ]; then
        [ -f pid ] || return 0
        kill "$(cat pid)" || true
        while grep -qs '^State:.[^Z]' "/proc/$(cat pid)/status"; do sleep 0.1; done
        rm pid
    elif [ ! -f pid ]; then
        unit=etc/systemd/system/baton.service
        variables=$(sed -n 's/^EnvironmentFile=-//p' $unit | xargs cat 2> /dev/null || true)
        # As in ElectionTimeouts::RELAXED, so that a machine that is busy with other tests makes no node seem down.
        relaxed='BATON__RAFT__HEARTBEAT_MS=250 BATON__RAFT__ELECTION_MIN_MS=1000 BATON__RAFT__ELECTION_MAX_MS=2000'
        start=$(sed -n 's/^ExecStart=//p' $unit)
        env $relaxed $variables timeout 600 $start >> log 2>&1 < /dev/null &
        echo $! > pid
    fi
}
