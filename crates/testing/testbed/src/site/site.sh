# Process 1 of a site, in its new namespaces. Its end is the end of every node.
[ $$ = 1 ]
mount -t overlay -o "lowerdir=$DEBIAN/usr:/usr" overlay /usr
mkdir -p etc/{upper,work} git www/cgi-bin
mount -t overlay -o "lowerdir=/etc,upperdir=$PWD/etc/upper,workdir=$PWD/etc/work" overlay /etc
rm -f /etc/resolv.conf
echo "nameserver $ADDRESS" >/etc/resolv.conf
echo '127.0.0.1 localhost' >/etc/hosts

ip link set lo up
# A bridge without an address of its own takes that of a port, and changes it with the ports.
ip link add br0 address 02:00:00:00:00:01 up type bridge
ip address add "$ADDRESS/24" dev br0
echo 1 >/proc/sys/net/ipv4/ip_forward
echo 0 >/proc/sys/net/bridge/bridge-nf-call-iptables
for device in all br0; do
    echo 0 >"/proc/sys/net/ipv4/conf/$device/send_redirects"
    echo 0 >"/proc/sys/net/ipv4/conf/$device/rp_filter"
done

cat >registry.yaml <<YAML
version: 0.1
log: {level: warn, accesslog: {disabled: true}}
storage: {filesystem: {rootdirectory: "$PWD/registry"}}
http: {addr: "$ADDRESS:5000"}
YAML
docker-registry serve registry.yaml &

echo "$ADDRESS git.example.com registry.example.com" >hosts
printf '. {\n bind %s\n hosts hosts {\n ttl 1\n reload 1s\n }\n}\n' "$ADDRESS" >Corefile
"$ADDONS/bin/coredns" -quiet &

printf '#!/bin/sh\nexec git http-backend\n' >www/cgi-bin/git
chmod +x www/cgi-bin/git
GIT_PROJECT_ROOT=$PWD/git GIT_HTTP_EXPORT_ALL=1 busybox httpd -f -p "$ADDRESS:80" -h www &

# /proc is still the machine's, so this line has the number by which others know this process.
read -r stat </proc/self/stat
echo "$stat" >site.pid
# The owner holds the other end of standard input.
read -r _
