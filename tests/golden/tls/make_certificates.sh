#!/usr/bin/env bash
# Makes the certificates of trust.tsv and host_names.tsv, with OpenSSL 3.0 (later ones write no
# certificates of version 1). tests/java/TrustOracle.java adds Java's verdicts:
#
#   ./make_certificates.sh trust | java -cp "$ZOOKEEPER_HOME/lib/*" ../../java/TrustOracle.java trust > trust.tsv
#   ./make_certificates.sh hosts | java -cp "$ZOOKEEPER_HOME/lib/*" ../../java/TrustOracle.java hosts > host_names.tsv
#
# Lines of `trust`: name, private key (PKCS#8), certificates as they are shown, trusted certificate.
# Lines of `hosts`: name, certificate, hosts.
#
# Keys and certificates are in hexadecimal DER, several are separated by commas. The keys protect
# nothing.
set -euo pipefail
what=${1:?trust or hosts}
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
: > index.txt
printf 'unique_subject = no\n' > index.txt.attr
cat > ca.conf <<'END'
[ca]
default_ca = all
[all]
database = index.txt
new_certs_dir = .
rand_serial = yes
policy = any
default_md = sha256
copy_extensions = none
[any]
O = optional
CN = optional
emailAddress = optional
[req]
distinguished_name = req
END

key() { # name [type]
    case ${2:-ec} in
        ec) openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 ;;
        rsa*) openssl genpkey -algorithm RSA -pkeyopt "rsa_keygen_bits:${2#rsa}" ;;
    esac > "$1.key" 2> /dev/null
}

# name issuer extensions [subject] [start] [end] [digest]. An issuer of the same name signs itself.
# Without extensions the version is 1.
certificate() {
    local signer=(-cert "$2.pem" -keyfile "$2.key") extensions=()
    [ -e "$1.key" ] || key "$1"
    openssl req -new -config ca.conf -key "$1.key" -subj "${4:-/O=Example/CN=$1}" -out "$1.csr"
    [ "$1" != "$2" ] || signer=(-selfsign -keyfile "$1.key")
    printf '[extensions]\n%b\n' "$3" > extensions.conf
    [ -z "$3" ] || extensions=(-extfile extensions.conf -extensions extensions)
    openssl ca -batch -notext -config ca.conf -in "$1.csr" "${signer[@]}" "${extensions[@]}" \
        -startdate "${5:-20200101000000Z}" -enddate "${6:-21200101000000Z}" \
        -md "${7:-sha256}" -out "$1.pem" 2> error.txt || { cat error.txt >&2; exit 1; }
}

digits() {
    od -An -v -tx1 | tr -d ' \n'
}

hex() { # certificates
    local name separator=
    for name in "$@"; do
        printf '%s%s' "$separator" "$(openssl x509 -in "$name.pem" -outform DER | digits)"
        separator=,
    done
}

row() { # name trusted others...
    local name=$1 trusted=$2
    shift 2
    printf '%s\t%s\t%s\t%s\n' "$name" \
        "$(openssl pkcs8 -topk8 -nocrypt -in "$name.key" -outform DER | digits)" \
        "$(hex "$name" "$@")" "$(hex "$trusted")"
}

simple() { # name extensions...
    certificate "$1" root "${@:2}"
    row "$1" root
}

ca_extensions='basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign,cRLSign'
leaf='basicConstraints=CA:FALSE\nsubjectAltName=DNS:localhost,IP:127.0.0.1'

if [ "$what" = trust ]; then
    certificate root root "$ca_extensions"
    simple plain "$leaf"
    simple both "$leaf\nkeyUsage=digitalSignature\nextendedKeyUsage=serverAuth,clientAuth"
    simple any_usage "$leaf\nextendedKeyUsage=anyExtendedKeyUsage"
    simple client_only "$leaf\nextendedKeyUsage=clientAuth"
    simple server_only "$leaf\nextendedKeyUsage=serverAuth"
    simple email_only "$leaf\nextendedKeyUsage=emailProtection"
    simple key_encipherment "$leaf\nkeyUsage=keyEncipherment"
    simple netscape_server "$leaf\nnsCertType=server"
    simple authority "$ca_extensions,digitalSignature"
    simple authority_without_usage 'basicConstraints=CA:TRUE'
    simple critical_extension "$leaf\n1.2.3.4=critical,ASN1:NULL"
    simple expired "$leaf" '' 20200101000000Z 20210101000000Z
    simple not_yet_valid "$leaf" '' 21100101000000Z
    simple sha1 "$leaf" '' '' '' sha1
    key rsa_2048 rsa2048
    simple rsa_2048 "$leaf"
    key rsa_1024 rsa1024
    simple rsa_1024 "$leaf"
    certificate version_1 root ''
    row version_1 root

    certificate self_signed self_signed "$leaf"
    row self_signed root
    certificate namesake namesake "$ca_extensions" /O=Example/CN=root
    row namesake namesake
    certificate of_namesake namesake "$leaf"
    row of_namesake root

    certificate middle root "$ca_extensions"
    certificate below_middle middle "$leaf"
    row below_middle root middle
    certificate middle_missing middle "$leaf"
    row middle_missing root
    certificate middle_trusted middle "$leaf"
    row middle_trusted middle middle
    certificate authority_below_middle middle "$ca_extensions,digitalSignature"
    row authority_below_middle root middle
    certificate middle_email root "$ca_extensions\nextendedKeyUsage=emailProtection"
    certificate below_email middle_email "$leaf"
    row below_email root middle_email
    certificate middle_usage root 'basicConstraints=CA:TRUE\nkeyUsage=digitalSignature'
    certificate below_usage middle_usage "$leaf"
    row below_usage root middle_usage
    certificate middle_leaf root "$leaf"
    certificate below_leaf middle_leaf "$leaf"
    row below_leaf root middle_leaf
    certificate middle_expired root "$ca_extensions" '' 20200101000000Z 20210101000000Z
    certificate below_expired middle_expired "$leaf"
    row below_expired root middle_expired
    certificate middle_version_1 root ''
    certificate below_version_1 middle_version_1 "$leaf"
    row below_version_1 root middle_version_1

    certificate old_root old_root "$ca_extensions" '' 20200101000000Z 20210101000000Z
    certificate of_old_root old_root "$leaf"
    row of_old_root old_root
    certificate leaf_root leaf_root "$leaf"
    certificate of_leaf_root leaf_root "$leaf"
    row of_leaf_root leaf_root
    certificate usage_root usage_root 'basicConstraints=CA:TRUE\nkeyUsage=digitalSignature'
    certificate of_usage_root usage_root "$leaf"
    row of_usage_root usage_root
    certificate version_1_root version_1_root ''
    certificate of_version_1_root version_1_root "$leaf"
    row of_version_1_root version_1_root
else
    host() { # name subject names hosts
        certificate "$1" "$1" "basicConstraints=CA:FALSE${3:+\nsubjectAltName=$3}" "$2"
        printf '%s\t%s\t%s\n' "$1" "$(hex "$1")" "$4"
    }
    names=localhost,LOCALHOST,a.example.com,A.Example.com,a.b.example.com,example.com,b.example.com
    names+=',aXb.example.com,ab.example.com,10.0.0.1,10.0.0.2,0:0:0:0:0:0:0:1,fe80:0:0:0:0:0:0:1,*'
    host common_name /CN=a.example.com '' "$names"
    host common_names '/CN=b.example.com/O=x/CN=a.example.com' '' "$names"
    host common_name_wildcard '/CN=*.example.com' '' "$names"
    host common_name_address /CN=10.0.0.1 '' "$names"
    host common_name_address_wildcard '/CN=10.0.0.*' '' "$names"
    host common_name_address_6 /CN=0:0:0:0:0:0:0:1 '' "$names"
    host no_common_name /O=x '' "$names"
    host names_win /CN=a.example.com DNS:b.example.com "$names"
    host address_wins /CN=a.example.com IP:10.0.0.1 "$names"
    host email_does_not_win /CN=a.example.com email:a@example.com "$names"
    host addresses /CN=x IP:10.0.0.1,IP:::1,IP:fe80::1,DNS:10.0.0.2 "$names"
    host wildcard /CN=x 'DNS:*.example.com' "$names"
    host wildcard_inside /CN=x 'DNS:a*b.example.com' "$names"
    host wildcard_alone /CN=x 'DNS:*' "$names"
    host wildcards /CN=x 'DNS:*.*.example.com' "$names"
fi
