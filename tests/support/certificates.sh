#!/usr/bin/env bash
# Makes certificates whose CRLs are at http://127.0.0.1:PORT/, and these CRLs.
# Arguments: a folder, the port. A Java server with ssl.crl=true accepts "good", "middle", "below" and
# "elsewhere" only. "middle" and "lost" call themselves CAs. "elsewhere" is for another host.
set -euo pipefail
cd "$1"
url=http://127.0.0.1:$2

new_key() { # name
    # In PKCS#8, because Java reads no other keys.
    openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$1.key"
}
issue() { # name, issuer, extensions
    new_key "$1"
    printf 'basicConstraints=CA:FALSE\nsubjectAltName=IP:127.0.0.1\n%b\n' "$3" >ext
    openssl req -new -key "$1.key" -subj "/O=Test/CN=$1" |
        openssl x509 -req -CA "$2.pem" -CAkey "$2.key" -days 10 -extfile ext -out "$1.pem"
    # A key store of PEM.
    cat "$1.key" "$1.pem" "$2.pem" >"$1.store.pem"
}
init_ca() { # name, extensions of its CRLs
    printf '[ca]\ndefault_ca=a\n[a]\ndatabase=%s.index\ndefault_md=sha256\n[e]\n%s\n' "$1" \
        'authorityKeyIdentifier=keyid' >"$1.conf"
    : >"$1.index"
}
list() { # CA, file, options
    openssl ca -config "$1.conf" -keyfile "$1.key" -cert "$1.pem" -gencrl -crldays 10 "${@:3}" |
        openssl crl -outform DER -out "$2"
}
revoke() { # CA, name
    openssl ca -config "$1.conf" -keyfile "$1.key" -cert "$1.pem" -revoke "$2.pem"
}

new_key root
openssl req -x509 -key root.key -days 10 -subj /CN=root -out root.pem
init_ca root
at="crlDistributionPoints=URI:$url"
for name in good revoked; do issue $name root "$at/root.crl"; done
issue away root "crlDistributionPoints=URI:http://127.0.0.1:1/root.crl"
issue elsewhere root "$at/root.crl\nsubjectAltName=DNS:elsewhere.test"
issue silent root ""
issue foreign root "$at/middle.crl"
for name in middle lost; do
    issue $name root "basicConstraints=CA:TRUE\n$at/root.crl"
    init_ca $name
done
issue below middle "$at/middle.crl"
issue below_revoked lost "$at/lost.crl"
revoke root revoked
revoke root lost
list root root.crl -crlexts e
list middle middle.crl -crlexts e
list lost lost.crl -crlexts e
