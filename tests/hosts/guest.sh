# Builds and boots the QEMU guests of .ci/hosts. A guest is Debian 12, unpacked from its packages, with a kernel of Debian
# or Ubuntu. Their kernels for clouds have NVMe and ext4 built in, so they need no initial ramdisk.

is_ubuntu() { [[ $1 == jammy || $1 == noble ]]; }

# unpack SUITE ARCHITECTURE DIRECTORY PATTERN PACKAGE...: unpacks those of the packages and their dependencies whose names
# match, unless the directory exists. None of their scripts run.
unpack() {
    local suite=$1 architecture=$2 into=$3 pattern=$4 apt=$cache/apt-$1-$2 package
    shift 4
    test -e "$into" && return
    local mirror=http://deb.debian.org/debian keyring=/usr/share/keyrings/debian-archive-keyring.gpg
    if is_ubuntu "$suite"; then
        unpack trixie amd64 "$cache/keyring" '^ubuntu' ubuntu-archive-keyring
        mirror=http://archive.ubuntu.com/ubuntu keyring=$cache/keyring/usr/share/keyrings/ubuntu-archive-keyring.gpg
    fi
    local get=(apt-get -qq -o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture"
        -o "Dir::Etc::SourceList=$apt/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State=$apt"
        -o "Dir::State::Status=$apt/status" -o "Dir::Cache=$apt" -o "APT::Sandbox::User=$(id -un)")
    rm -rf "$apt/archives" "$into.new"
    mkdir -p "$apt"/{lists,archives}/partial "$into.new"/usr/{bin,sbin,lib,lib64}
    ln -s usr/{bin,sbin,lib,lib64} "$into.new"
    touch "$apt/status"
    echo "deb [signed-by=$keyring target=Packages] $mirror $suite main" >"$apt/sources.list"
    "${get[@]}" update
    "${get[@]}" install --print-uris --no-install-recommends "$@" | cut -d' ' -f2 | cut -d_ -f1 | grep -P "$pattern" |
        (cd "$apt/archives" && xargs "${get[@]}" download)
    for package in "$apt"/archives/*.deb; do
        dpkg-deb --fsys-tarfile "$package" |
            tar -xC "$into.new" --keep-directory-symlink --exclude=./usr/share/{doc,man,locale} --exclude=kernel/drivers
    done
    rm -r "$apt/archives"
    mv "$into.new" "$into"
}

# fetch_kernel SUITE ARCHITECTURE
fetch_kernel() {
    local kernel=$cache/linux-$1-$2 package=linux-image-cloud-$2
    test -e "$kernel/vmlinuz" && return
    # The flavour of GitHub's runners.
    is_ubuntu "$1" && package=linux-image-azure
    unpack "$1" "$2" "$kernel/tree" '^linux-(image|modules)-\d' "$package"
    cp "$kernel"/tree/lib/modules/*/kernel/fs/overlayfs/overlay.ko* "$kernel"
    cp "$kernel"/tree/boot/config-* "$kernel/config"
    cp "$kernel"/tree/boot/vmlinuz-* "$kernel/vmlinuz"
    rm -r "$kernel/tree"
}

# build_root ARCHITECTURE
build_root() {
    local root=$cache/root-$1
    test -e "$root.img" && return
    rm -rf "$root"
    # Only PostgreSQL's JIT compiler needs LLVM, which is large.
    unpack bookworm "$1" "$root" '^(?!libllvm|libz3)' base-files bash coreutils dash diffutils findutils grep hostname \
        libc-bin mawk sed tar util-linux mount kmod busybox netbase tzdata perl gcc libc6-dev python3 postgresql redis-server
    # What the packages' scripts would have done. Bytecode only saves time, so another Python's does no harm.
    ln -s gcc "$root/bin/cc"
    ln -s mawk "$root/bin/awk"
    printf '%s\n' root:x:0:0::/root:/bin/sh user:x:1001:1001::/home/user:/bin/sh >"$root/etc/passwd"
    printf '%s\n' root:x:0: user:x:1001: >"$root/etc/group"
    printf '%s localhost\n' 127.0.0.1 ::1 >"$root/etc/hosts"
    python3 -m compileall -qq -s "$root" -p / "$root"/usr/lib/python3.* || true
    # The second disk is an archive with everything that differs between boots.
    printf '#!/bin/sh\nmount -t devtmpfs dev /dev 2>&-\ntar -xf /dev/nvme0n2 --keep-directory-symlink && exec /guest/init\n' | install /dev/stdin "$root/init"
    /sbin/mkfs.ext4 -qF -d "$root" "$root.new" 8G >/dev/null
    mv "$root.new" "$root.img"
    rm -r "$root"
}

# boot SUITE ARCHITECTURE KERNEL_OPTIONS COMMAND PATH...: runs a shell command in a guest, as an unprivileged user, and
# returns its status. The guest has copies of the absolute PATHs.
boot() {
    local kernel=$cache/linux-$1-$2 root=$cache/root-$2.img options=$3 files machine
    case $2 in
        amd64) machine=(qemu-system-x86_64 -machine q35 -cpu Westmere,+rdtscp) options+=" console=ttyS0 no_timer_check" ;;
        # Every feature that QEMU has, including those that Retrial must hide, at the least cost.
        arm64) machine=(qemu-system-aarch64 -machine virt -cpu "${ARM_CPU:-max,pauth-impdef=on,sve128=on,sme=off}") ;;
    esac
    files=$(mktemp -d "$work/boot.XXXX")
    mkdir "$files/guest"
    cp "$top/tests/hosts/init" "$kernel"/overlay.ko* "$files/guest"
    echo "$4" >"$files/guest/command"
    shift 4
    printf '%s\n' /usr /guest "$@" >"$files/guest/paths"
    tar -cf "$files/archive" --owner=:1001 --group=:1001 --numeric-owner -C "$files" guest -C / "${@#/}"
    timeout --foreground "${TIME_LIMIT:-3600}" "${machine[@]}" -m 3G -nodefaults -display none -no-reboot -serial stdio \
        -kernel "$kernel/vmlinuz" -append "root=/dev/nvme0n1 rw rootwait init=/init panic=-1 loglevel=1 mitigations=off rodata=off init_on_alloc=0 $options" \
        -device nvme,serial=guest -drive "id=root,file=$root,format=raw,if=none,snapshot=on" -device nvme-ns,drive=root \
        -drive "id=archive,file=$files/archive,format=raw,if=none" -device nvme-ns,drive=archive </dev/null |
        sed -u -e 's/\r$//' -e "/^guest exited: /{w $files/status" -e 'd}' -e '/sysrq: /d'
    local status
    read -r _ _ status <"$files/status" || { echo "The guest crashed, or ran out of time." >&2; status=124; }
    rm -r "$files"
    return "$status"
}
