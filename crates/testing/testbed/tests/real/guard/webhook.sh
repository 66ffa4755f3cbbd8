#!/bin/bash
# An admission webhook that refuses each object with the text in $REFUSAL.
coproc openssl s_server -quiet -accept 8443 -cert /guard/tls.crt -key /guard/tls.key
exec <&"${COPROC[0]}" >&"${COPROC[1]}"
while read -r header; do
    case ${header,,} in
    content-length:*) length=${header//[!0-9]/} ;;
    $'\r')
        read -r -N "$length" review
        uid=${review#*\"uid\":\"}
        printf -v answer '{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","response":%s}' \
            "{\"uid\":\"${uid%%\"*}\",\"allowed\":false,\"status\":{\"message\":\"$REFUSAL\"}}"
        printf 'HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: application/json\r\n'
        printf 'Content-Length: %d\r\n\r\n%s' "${#answer}" "$answer"
        ;;
    esac
done
