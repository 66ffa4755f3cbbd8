# Runs BIND for the zone example.com on the site's loopback. $NETWORK has its program.
cp -R "$NETWORK" bind
mkdir bind/dev
touch bind/dev/null
cat >bind/named.conf <<'CONF'
options {
    listen-on port 5353 { 127.0.0.1; };
    listen-on-v6 { none; };
    recursion no;
    notify no;
    dnssec-validation no;
    pid-file "pid";
    session-keyfile none;
};
controls {};
zone "example.com" {
    type primary;
    file "zone";
    allow-update { 127.0.0.1; };
    allow-transfer { 127.0.0.1; };
};
CONF
cat >bind/zone <<'ZONE'
$TTL 60
@  SOA ns admin 1 60 60 60 60
@  NS  ns
ns A   127.0.0.1
$GENERATE 1-9 10-98-1-$ A 10.98.1.$
$GENERATE 1-9 10-98-2-$ A 10.98.2.$
ZONE
exec chroot bind /usr/bin/named -g -n 1 -c named.conf
