# Stands for all clients that obey the TTL of the name $1: it keeps calling each address until the
# last answer with that address has expired. Prints a line for each request, and retries none.
# It takes the TTL of the address behind a CNAME, as with an alias. The slowest name server may give
# an old answer for $LAG more seconds.
declare -A expiry
now() { echo "${EPOCHREALTIME/./}"; }
while sleep 0.2; do
    answer=$(bin/dig +noall +answer "$1" | grep -w A || true)
    [ -n "$answer" ] || { echo "failed: $1 has no address"; continue; }
    while read -r _ ttl _ _ address; do expiry[$address]=$(($(now) + (ttl + ${LAG:-0}) * 1000000)); done <<<"$answer"
    for address in "${!expiry[@]}"; do
        ((${expiry[$address]} > $(now))) || continue
        timeout 3 busybox wget -qO/dev/null "$address" && echo ok || echo "failed: $address at $(date +%T)"
    done
done
