#!/usr/bin/env bash
# Makes the files beside it again: key and trust stores as OpenSSL 3 and Java's keytool write them.
# All are for tests only. The password is "changeit", and nothing expires within a hundred years.
set -euo pipefail
cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# It takes a minute, so tests/interop/tls_setups.sh does not make its own.
[ -e rsa-8192.key ] || openssl genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:8192 -out rsa-8192.key
rm -f ./*.pem ./*.jks ./*.p12 ./*.crl
password=pass:changeit
days=36500

# Two CAs with the same name, as while one replaces the other.
for ca in ca ca2; do
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days $days \
        -subj "/O=Test/CN=Authority" -keyout "$work/$ca.key" -out "$work/$ca.pem" 2>/dev/null
done

# A server's certificate and its issuer's.
printf 'subjectAltName=DNS:localhost,IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth\n' >"$work/ext"
sign() { # name, subject
    openssl req -new -key "$work/$1.key" -subj "$2" |
        openssl x509 -req -CA "$work/ca.pem" -CAkey "$work/ca.key" -days $days \
            -extfile "$work/ext" -out "$work/$1.pem" 2>/dev/null
}
openssl ecparam -name prime256v1 -genkey -noout -out "$work/ec.key"
openssl genrsa -out "$work/rsa.key" 2048 2>/dev/null
sign ec "/O=Test/CN=server"
sign rsa "/O=Test/CN=rsa"

# PEM: text around, certificates before the key, lines of Windows.
{
    openssl x509 -in "$work/ec.pem" -text
    cat "$work/ca.pem"
    echo "The key:"
    openssl pkcs8 -topk8 -nocrypt -in "$work/ec.key"
} | sed 's/$/\r/' >pkcs8.pem
# Java's readers know only the first two of these encryptions.
encrypted() { # file, options of the encryption
    local file=$1
    shift
    openssl pkcs8 -topk8 -in "$work/ec.key" -passout $password -iter 100 "$@" | cat - "$work/ec.pem" >"$file"
}
encrypted pbes1-3des.pem -v1 PBE-SHA1-3DES
encrypted pbes1-md5-des.pem -v1 PBE-MD5-DES -provider legacy -provider default
encrypted pbes2.pem -v2 aes-256-cbc
encrypted pbes2-sha1.pem -v2 aes-128-cbc -v2prf hmacWithSHA1
openssl pkcs8 -topk8 -in "$work/ec.key" -passout $password -scrypt -scrypt_N 16 | cat - "$work/ec.pem" >scrypt.pem
cat "$work/ec.key" "$work/ec.pem" >sec1.pem
openssl rsa -in "$work/rsa.key" -traditional 2>/dev/null | cat - "$work/rsa.pem" >pkcs1.pem
openssl rsa -in "$work/rsa.key" -traditional -aes128 -passout $password 2>/dev/null |
    cat - "$work/rsa.pem" >pkcs1-encrypted.pem
cat "$work/ca.pem" "$work/ca2.pem" >trust.pem
openssl x509 -in "$work/ca.pem" -trustout -addtrust serverAuth -out trusted-certificate.pem

# A CRL with one certificate.
printf '[ca]\ndefault_ca=a\n[a]\ndatabase=%s/index\ndefault_md=sha256\n' "$work" >"$work/ca.conf"
printf '[e]\nauthorityKeyIdentifier=keyid\n' >>"$work/ca.conf"
touch "$work/index"
openssl ecparam -name prime256v1 -genkey -noout -out "$work/revoked.key"
echo "crlDistributionPoints=URI:ldap://localhost/list,URI:http://127.0.0.1:00000/list.crl" >>"$work/ext"
sign revoked "/O=Test/CN=revoked"
ca=(openssl ca -config "$work/ca.conf" -keyfile "$work/ca.key" -cert "$work/ca.pem")
"${ca[@]}" -revoke "$work/revoked.pem" 2>/dev/null
list() { # file, options
    local file=$1
    shift
    "${ca[@]}" -gencrl "$@" 2>/dev/null | openssl crl -outform DER -out "$file"
}
list list.crl -crldays $days -crlexts e

# PKCS#12 of OpenSSL. The plain ones are for tests with random bytes, which no checksum stops.
p12() { # file, options
    local file=$1
    shift
    openssl pkcs12 -export -name server -out "$file" "$@"
}
key=(-inkey "$work/ec.key" -in "$work/ec.pem" -certfile "$work/ca.pem")
p12 openssl.p12 "${key[@]}" -passout $password
p12 openssl-legacy.p12 "${key[@]}" -passout $password -legacy
p12 openssl-no-password.p12 "${key[@]}" -passout pass:
p12 plain.p12 "${key[@]}" -passout $password -keypbe NONE -certpbe NONE -nomac
p12 cheap.p12 "${key[@]}" -passout $password -iter 1 -nomac
p12 trust-openssl.p12 -nokeys -in trust.pem -passout $password

# keytool: a key of its own, whose file lacks the public key.
for type in jks pkcs12; do
    file=keytool.${type/pkcs12/p12}
    keytool -genkeypair -alias server -dname "CN=keytool, O=Test" -keyalg EC -groupname secp256r1 \
        -validity $days -storetype $type -keystore "$file" -storepass changeit -keypass changeit
    file=trust.${type/pkcs12/p12}
    for ca in ca ca2; do
        keytool -importcert -noprompt -alias $ca -file "$work/$ca.pem" -storetype $type \
            -keystore "$file" -storepass changeit
    done
done 2>/dev/null
# Java 8 to 16 encrypted so.
keytool -J-Dkeystore.pkcs12.legacy -importkeystore -srckeystore keytool.jks -srcstorepass changeit \
    -destkeystore keytool-legacy.p12 -deststoretype pkcs12 -deststorepass changeit 2>/dev/null
# The key has a password of its own.
cp keytool.jks other-key-password.jks
keytool -keypasswd -alias server -keystore other-key-password.jks -storepass changeit \
    -keypass changeit -new different 2>/dev/null
chmod 644 ./*.p12
