# shellcheck shell=bash
# What the scripts in this directory share: messages and the cache. They run at the root of the checkout.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/.."
mkdir -p target

# These scripts compile each crate once, which takes the least CPU in one unit and without incremental state. The
# profile gives dependencies the same settings, so their builds are shared with other commands.
export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_CODEGEN_UNITS=1

say() { printf 'ci: %s\n' "$*"; }
fail() {
    printf 'ci: %s\n' "$*" >&2
    exit 1
}

# Archives of what a fresh clone would otherwise build or download into `target`. Every use is optional, and it can be
# deleted at any time.
cache=${XDG_CACHE_HOME:-${HOME:-/nonexistent}/.cache}/baton-ci
cache_mib_max=6144
cache_days_max=30

# Dependencies that Cargo.lock no longer names stay in their archive until it is too large.
trim_cache() {
    [[ -d $cache ]] || return 0
    find "$cache" -type f -mtime "+$cache_days_max" -delete 2>/dev/null || true
    if [[ $(du -sm "$cache" 2>/dev/null | cut -f1) -gt $cache_mib_max ]]; then
        say "the cache exceeds $cache_mib_max MiB and is emptied"
        rm -f "$cache"/* 2>/dev/null || true
    fi
}

# restore NAME DIRECTORY...: unpacks these directories of `target` from the archive NAME, unless one of them exists.
restore() {
    local archive=$cache/$1.tar directory
    shift
    [[ -r $archive ]] || return 0
    for directory; do
        [[ ! -e target/$directory ]] || return 0
    done
    if tar -xf "$archive" -C target 2>/dev/null; then
        say "restored $archive"
    else
        say "$archive cannot be unpacked and is ignored"
        (cd target && rm -rf "$@")
    fi
}

# save NAME TAR_ARGUMENT...: replaces the archive NAME by paths of `target`. The rename keeps other runs from seeing a
# partial archive, and the format keeps the fractions of modification times, which cargo compares.
save() {
    local archive=$cache/$1.tar
    shift
    if { mkdir -p "$cache" && tar --format=posix -cf "$archive.$$" -C target "$@" && mv "$archive.$$" "$archive"; } 2>/dev/null; then
        say "saved $archive"
    else
        say "$archive cannot be written; continuing without it"
        rm -f "$archive.$$" 2>/dev/null || true
    fi
}

# with_dependencies COMMAND...: runs the command with tar's arguments for the built dependencies in `target`. Cargo
# compares the workspace's own sources by modification time alone, so their builds could pass as current in another
# tree. The builds of each package are in a directory with its name.
with_dependencies() {
    local own=$PWD/target/ci-own-builds.txt
    [[ -d target/debug/build/baton ]] || fail "target/debug has no build of the workspace"
    awk -v RS= '/^\[\[package\]\]/ && !/\nsource = /' Cargo.lock | sed -n 's|^name = "\(.*\)"|debug/build/\1|p' >"$own"
    "$@" --anchored --exclude-from="$own" debug/build
}
