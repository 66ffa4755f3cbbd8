# Removes the cgroups that the file $1/cgroups lists, and the folder $1.
# With $2, removes only the child of that name of each cgroup.
if [ -e "$1/cgroups" ]; then
    while read -r cgroup; do
        # A cgroup stays busy for a moment after its last process has ended.
        for _ in $(seq 300); do
            [ -d "$cgroup/${2:-}" ] || continue 2
            find "$cgroup/${2:-}" -depth -type d -delete 2>/dev/null || sleep 0.1
        done
        echo "could not remove the cgroup $cgroup/${2:-}" >&2
        exit 1
    done <"$1/cgroups"
fi
[ -n "${2:-}" ] || rm -rf "$1"
