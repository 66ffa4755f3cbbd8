#!/bin/bash
# Passes a call of the provider `program` to the pool. `pool.rs` fills in the address.
set -eu
exec 3<>"/dev/tcp/$POOL"
echo "$1 $(cat)" >&3
read -r output <&3
echo "$output"
[[ $output != '{"error"'* ]]
