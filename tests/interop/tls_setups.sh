#!/usr/bin/env bash
# Makes the set-ups of tls_setups.rs in a folder. Usage: tls_setups.sh FOLDER PORT
# A web server on 127.0.0.1:PORT must serve the folder, for CRLs and answers of OCSP.
#
# Prints a line per set-up, with tabs: name, verdict, reason, key store, its password, trust store,
# its password, `crl` or `ocsp` or nothing, and the versions of TLS. tls_setups.rs explains the verdicts.
set -euo pipefail
golden="$(cd "$(dirname "$0")/../golden/tls" && pwd)"
cd "$1"
url=http://127.0.0.1:$2
exec 3>&1 1>&2
# Each call of openssl would first read all public CAs.
export SSL_CERT_FILE=/dev/null

CA='basicConstraints=critical,CA:TRUE'
LEAF='basicConstraints=CA:FALSE'
PAST='-startdate 200101000000Z -enddate 210101000000Z'
FUTURE='-startdate 20900101000000Z -enddate 20910101000000Z'
SECRET=changeit

# Variables before a call change its defaults.
setup() { # NAME VERDICT [REASON]; store, password, trust, trust_password, option
  printf '%s\t' "$1" "$2" "${3:-}" "${store:-$1.pem}" "${password:-}" "${trust:-root.crt}" "${trust_password:-}" >&3
  printf '%s\t%s\n' "${option:-}" "$versions" >&3
}
key() { # NAME ALGORITHM [OPTION...]
  local options=()
  for one in "${@:3}"; do options+=(-pkeyopt "$one"); done
  openssl genpkey -algorithm "$2" "${options[@]}" -out "$1.key"
}
ca() { # NAME ARGUMENT...
  [ -e "$1.index" ] || : >"$1.index"
  printf '[ca]\ndefault_ca=a\n[a]\ndatabase=%s\nnew_certs_dir=.\nrand_serial=yes\npolicy=p\ndefault_md=sha256\nunique_subject=no\n[p]\nO=optional\nCN=optional\n[e]\n%b\n' \
    "$1.index" "${crl_extensions:-}" >ca.conf
  openssl ca -batch -notext -config ca.conf -keyfile "$1.key" -cert "$1.crt" "${@:2}"
}
# Makes NAME.crt, NAME.chain without the root, and the key store NAME.pem. A root is its own issuer.
issue() { # NAME ISSUER [EXTENSIONS [ARGUMENT...]]; key, subject, dates, mask
  local name=$1 issuer=$2 extensions=()
  [ -e "$name.key" ] || cp "${key:-p256}.key" "$name.key"
  if [ -n "${3:-}" ]; then
    printf '%b\n' "$3" >extensions
    extensions=(-extfile extensions)
  fi
  printf '[req]\ndistinguished_name=n\nstring_mask=%s\n[n]\n' "${mask:-utf8only}" >req.conf
  openssl req -new -utf8 -config req.conf -key "$name.key" -subj "${subject:-/O=Test/CN=$name}" -out "$name.csr"
  local signer=(-CA "$issuer.crt" -CAkey "$issuer.key")
  [ "$issuer" != "$name" ] || signer=(-key "$name.key")
  if [ -n "${dates:-}" ]; then
    [ "$issuer" != "$name" ] || signer=(-selfsign)
    [ "$issuer" = "$name" ] || signer=()
    # shellcheck disable=SC2086 # Two options.
    ca "$issuer" "${signer[@]}" $dates "${extensions[@]}" -in "$name.csr" -out "$name.crt"
  else
    openssl x509 -req -days 20 "${signer[@]}" "${extensions[@]}" "${@:4}" -in "$name.csr" -out "$name.crt"
  fi
  if [ "$issuer" = "$name" ]; then : >"$name.chain"; else cat "$name.crt" "$issuer.chain" >"$name.chain"; fi
  if [ "$issuer" = "$name" ]; then cat "$name.key" "$name.crt"; else cat "$name.key" "$name.chain"; fi >"$name.pem"
}
new_ca() { # NAME ISSUER [MORE EXTENSIONS [ARGUMENT...]]
  [ -n "${key:-}" ] || key "$1" EC ec_paramgen_curve:P-256
  issue "$1" "$2" "$CA\n${3:-}" "${@:4}"
}
leaf() { # NAME ISSUER MORE_EXTENSIONS VERDICT [REASON]
  issue "$1" "$2" "$LEAF\n$3"
  setup "$1" "${@:4}"
}
below() { # NAME EXTENSIONS_OF_ITS_CA ITS_EXTENSIONS VERDICT [REASON]
  subject="/O=Test/CN=CA of $1" dates='' new_ca "$1-ca" root "$2"
  leaf "$1" "$1-ca" "${@:3}"
}
p12() { # FILE NAME [ARGUMENT...]
  openssl pkcs12 -export -in "$2.pem" -name "$2" -passout "pass:${password:-$SECRET}" "${@:3}" -out "$1"
}
binary() { # FILE VERDICT [REASON]
  store=$1 password=${password:-$SECRET} setup "$@"
}
keytool() { command keytool -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC -noprompt "$@"; }
import() { # FROM TO [TYPE]
  keytool -importkeystore -srckeystore "$1" -srcstorepass $SECRET -destkeystore "$2" -deststorepass $SECRET -deststoretype "${3:-PKCS12}"
}

for bits in 256 384 521; do key "p$bits" EC "ec_paramgen_curve:P-$bits"; done
for bits in 1024 2048 2560 3072; do key "rsa$bits" RSA "rsa_keygen_bits:$bits"; done
cp "$golden/rsa-8192.key" rsa8192.key
key pss RSA-PSS rsa_keygen_bits:2048
key pss384 RSA-PSS rsa_keygen_bits:2048 rsa_pss_keygen_md:sha384 rsa_pss_keygen_mgf1_md:sha384 rsa_pss_keygen_saltlen:48
key ed25519 ED25519
key ed448 ED448
key k256 EC ec_paramgen_curve:secp256k1
key brainpool EC ec_paramgen_curve:brainpoolP256r1
key explicit EC ec_paramgen_curve:P-256 ec_param_enc:explicit
new_ca root root
new_ca other other
new_ca middle root
issue judge root "$LEAF"

# Kinds of keys.
versions=TLSv1.3,TLSv1.2
for kind in p256 p384 p521 rsa2048 rsa2560 rsa3072 rsa8192; do key=$kind leaf "key-$kind" root '' valid; done
key=rsa1024 leaf key-rsa1024 root '' 'stricter:RSA keys below 2048 bits' 'has 1024 bits'
key=k256 leaf key-k256 root '' invalid 'curve secp256k1'
key=brainpool leaf key-brainpool root '' invalid 'curve brainpoolP256r1'
key=explicit leaf key-explicit root '' invalid 'curve that it does not name'
for kind in ed25519 ed448 pss pss384; do
  key=$kind issue "key-$kind" root "$LEAF"
  p12 "key-$kind.p12" "key-$kind"
done
binary key-ed25519.p12 valid
for kind in ed448 pss pss384; do binary "key-$kind.p12" 'tls13:Keys of RSASSA-PSS and Ed448'; done

# Keys of CAs, and signatures.
signed() { # KEY_OF_THE_CA NAME VERDICT REASON [ARGUMENT...]
  [ -e "ca-$1.crt" ] || key=$1 new_ca "ca-$1" "ca-$1"
  key=p256 issue "by-$1-$2" "ca-$1" "$LEAF" "${@:5}"
  trust=ca-$1.crt setup "by-$1-$2" "$3" "$4"
}
key ec256 EC ec_paramgen_curve:P-256
for hash in sha256 sha384 sha512; do
  for kind in ec256 p384 p521 rsa2048; do signed $kind $hash valid '' -$hash; done
done
for salt in digest max; do
  signed rsa2048 pss-$salt valid '' -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:$salt
done
for kind in rsa2560 rsa8192 pss ed25519 ed448; do signed $kind default valid ''; done
signed rsa2048 sha1 'sha1:SHA-1 and SHA-224' 'signed with sha1WithRSA' -sha1
signed ec256 sha1 'sha1:SHA-1 and SHA-224' 'signed with ecdsa-with-SHA1' -sha1
signed ec256 sha224 'stricter:SHA-1 and SHA-224' 'signed with ecdsa-with-SHA224' -sha224
signed rsa2048 pss-sha224 'stricter:SHA-1 and SHA-224' 'signed with rsassaPss' -sha224 -sigopt rsa_padding_mode:pss
signed rsa2048 md5 invalid 'signed with md5WithRSA' -md5
signed rsa2048 sha3 invalid 'signed with RSA-SHA3-256' -sha3-256
signed rsa1024 default 'stricter:RSA keys below 2048 bits' 'has 1024 bits'
signed k256 default invalid 'curve secp256k1'
key=rsa2048 new_ca old-root old-root '' -sha1
trust=old-root.crt leaf root-signed-with-sha1 old-root '' valid

# The own extensions and dates.
issue version-1 root && setup version-1 valid
issue version-1-below middle && setup version-1-below valid
issue is-ca middle "$CA" && setup is-ca valid
leaf both-uses root 'extendedKeyUsage=critical,serverAuth,clientAuth' valid
leaf any-use root 'extendedKeyUsage=anyExtendedKeyUsage' valid
leaf client-only root 'extendedKeyUsage=clientAuth' client 'lacks serverAuth'
leaf server-only root 'extendedKeyUsage=serverAuth' server 'lacks clientAuth'
leaf code-signing root 'extendedKeyUsage=codeSigning' invalid 'extendedKeyUsage lacks'
leaf signs root 'keyUsage=critical,digitalSignature' valid
key=rsa2048 leaf enciphers root 'keyUsage=keyEncipherment' invalid 'lacks digitalSignature'
versions=TLSv1.3
leaf netscape-client root 'nsCertType=client' client nsCertType
leaf unknown-extension root '1.2.3.4=ASN1:NULL' valid
leaf unknown-critical root '1.2.3.4=critical,ASN1:NULL' invalid 'critical: 1.2.3.4'
leaf critical-crl-points root "crlDistributionPoints=critical,URI:$url/root.crl" invalid 'critical: 2.5.29.31'
leaf critical-netscape root 'nsCertType=critical,client,server' invalid 'critical: 2.16.840.1.113730.1.1'
subject=/ leaf no-subject root 'subjectAltName=critical,URI:spiffe://example.org/a' valid
leaf uri-without-scheme root 'subjectAltName=URI:a/b:c' valid
leaf critical-uri-without-scheme root 'subjectAltName=critical,URI:a/b:c' invalid 'without a scheme'
subject=/ leaf no-name root 'subjectAltName=DNS:a.example.org' invalid 'neither a subject'
subject='/O=Prüfung/CN=名前' leaf unicode root '' valid
subject=/O=Test/CN=root leaf subject-of-its-ca root 'authorityKeyIdentifier=none' valid
issue serial-0 root "$LEAF" -set_serial 0 && setup serial-0 valid
issue serial-negative root "$LEAF" -set_serial -5 && setup serial-negative valid
dates=$PAST leaf expired root '' invalid 'expired at 2021-01-01T00:00:00Z'
dates=$FUTURE leaf future root '' invalid 'not valid before 2090-01-01T00:00:00Z'

# Chains.
chain() { # NAME VERDICT REASON CERTIFICATE...
  for one in "${@:4}"; do cat "$one.crt"; done | cat p256.key - >"$1.pem"
  setup "$1" "$2" "$3"
}
new_ca lower middle
leaf deep lower '' valid
chain with-root valid '' deep lower middle root
chain gap invalid 'lacks CN=middle,O=Test' deep lower
chain alone invalid 'lacks CN=lower,O=Test' deep
trust=middle.crt chain trusted-middle valid '' deep lower middle
trust=deep.crt chain trusted-itself 'choice:A client shows none' '' deep
dates=$PAST issue pinned pinned "$LEAF" && trust=pinned.crt setup pinned valid
leaf foreign other '' invalid 'its issuer is unknown'
issue self-signed self-signed "$LEAF" && setup self-signed invalid 'its issuer is unknown'
subject=/O=Test/CN=root new_ca namesake namesake
leaf of-namesake namesake 'authorityKeyIdentifier=none' invalid 'another key'
cat root.crt namesake.crt >namesakes.crt
trust=namesakes.crt store=of-namesake.pem setup second-of-one-name valid
trust=namesakes.crt store=version-1.pem setup first-of-one-name 'trust:Of two certificates with one subject'
key=root subject=/O=Test/CN=root new_ca cross other
trust=other.crt chain cross-signed valid '' judge cross
key=root subject=/O=Test/CN=root mask=nombstr new_ca printable printable
leaf printable-issuer printable '' valid
key=root subject=/O=TEST/CN=Root new_ca capitals capitals
leaf capital-issuer capitals '' valid
leaf names-serial-of-ca printable 'authorityKeyIdentifier=keyid,issuer:always' invalid 'serial number'
key=middle subject=/O=Test/CN=middle new_ca reissued root
issue names-old-serial middle "$LEAF\nauthorityKeyIdentifier=keyid,issuer:always"
chain ca-reissued 'stricter:authorityKeyIdentifier' 'another key id or serial number' names-old-serial reissued
NO_IDS='subjectKeyIdentifier=none\nauthorityKeyIdentifier=none'
subject=/O=Test/CN=root new_ca new-key root "$NO_IDS"
leaf ca-changed-key new-key "$NO_IDS" 'stricter:signs its new key' 'new key with its old one'
dates=$PAST new_ca expired-ca root
leaf below-expired expired-ca '' invalid 'certificate of CN=expired-ca,O=Test: expired'
key=ec256 issue no-ca root "$LEAF"
leaf below-leaf no-ca '' invalid 'is no CA'
trust=no-ca.crt chain below-trusted-leaf invalid 'is no CA' below-leaf
key=ec256 issue bare-ca root
leaf below-version-1 bare-ca '' invalid 'is no CA'
below ca-may-not-sign 'keyUsage=digitalSignature' '' invalid 'is no CA'
below ca-for-mail 'extendedKeyUsage=emailProtection' '' valid
below ca-unknown-critical '1.2.3.4=critical,ASN1:NULL' '' invalid 'critical: 1.2.3.4'
key=ec256 issue last-ca root "$CA,pathlen:0"
leaf path-length-kept last-ca '' valid
new_ca too-deep last-ca
leaf path-length-broken too-deep '' invalid 'path length'

# Of a trust anchor only the name and the key count.
trust=last-ca.crt store=path-length-broken.pem setup anchor-path-length valid
trust=expired-ca.crt store=below-expired.pem setup anchor-expired valid
dates=$PAST new_ca expired-root expired-root
trust=expired-root.crt leaf root-expired expired-root '' valid
trust=ca-unknown-critical-ca.crt store=ca-unknown-critical.pem setup anchor-unknown-critical valid
key=ec256 issue bare-root bare-root
trust=bare-root.crt leaf root-version-1 bare-root '' valid

# Policies.
POLICY=certificatePolicies=1.2.3.5
REQUIRED="$POLICY\npolicyConstraints=critical,requireExplicitPolicy:0"
QUALIFIED='@p\n[p]\npolicyIdentifier=1.2.3.5\nCPS=http://example.org/'
leaf any-policy root 'certificatePolicies=critical,2.5.29.32.0' valid
below ca-any-policy 'certificatePolicies=critical,2.5.29.32.0' '' valid
leaf qualifiers root "certificatePolicies=$QUALIFIED" valid
leaf critical-qualifiers root "certificatePolicies=critical,$QUALIFIED" invalid qualifiers
leaf policy-twice root "$POLICY,1.2.3.5" 'stricter:names a policy twice' 'policy extension'
leaf policy-malformed root 2.5.29.32=DER:0500 'stricter:names a policy twice' 'policy extension'
below policy-kept "$REQUIRED\ninhibitAnyPolicy=critical,0" $POLICY valid
below policy-missing "$REQUIRED" '' invalid policyConstraints
below policy-missing-not-critical "$POLICY\npolicyConstraints=requireExplicitPolicy:0" '' invalid policyConstraints
below policy-other "$REQUIRED" certificatePolicies=1.2.3.6 invalid policyConstraints
below policy-mapped "$REQUIRED\npolicyMappings=critical,1.2.3.5:1.2.3.6" certificatePolicies=1.2.3.6 valid
below policy-inhibited "$REQUIRED\ninhibitAnyPolicy=critical,0" certificatePolicies=2.5.29.32.0 invalid policyConstraints

# Name constraints.
constrained() { # NAME CONSTRAINT NAME_INSIDE NAME_OUTSIDE
  below "$1-inside" "nameConstraints=critical,$2" "subjectAltName=$3" valid
  leaf "$1-outside" "$1-inside-ca" "subjectAltName=$4" invalid nameConstraints
}
constrained dns 'permitted;DNS:example.org' DNS:a.example.org DNS:a.other.org
constrained excluded 'excluded;DNS:other.org' DNS:a.example.org DNS:a.other.org
constrained ip 'permitted;IP:10.0.0.0/255.0.0.0' IP:10.1.1.1 IP:11.1.1.1
constrained uri 'permitted;URI:.example.org' URI:spiffe://a.example.org/x URI:spiffe://a.other.org/x
uri() { # NAME CA URI VERDICT [REASON]
  leaf "uri-$1" "$2" "subjectAltName=URI:$3" "${@:4}"
}
uri port uri-inside-ca https://a.example.org:1/a:b valid
uri user-like-host uri-inside-ca https://a.example.org:1@other.org/a invalid 'forbid its URI'
uri query-like-host uri-inside-ca 'https://other.org?.example.org' invalid 'forbid its URI'
uri path-like-host uri-inside-ca https://other.org/.example.org:1 invalid 'forbid its URI'
uri underscore uri-inside-ca spiffe://a_b.example.org/a invalid 'forbid its URI'
uri colon uri-inside-ca spiffe://a.example.org/ns/a:b 'stricter:a URI with a user' 'cannot find the host'
uri user-with-password uri-inside-ca https://u:p@a.example.org/a 'stricter:a URI with a user' 'cannot find the host'
constrained no-uri 'excluded;URI:other.org,excluded;URI:.third.org' URI:spiffe://example.org/a:b URI:spiffe://other.org/a
uri excluded-user no-uri-inside-ca https://u@other.org/a invalid 'forbid its URI'
uri excluded-colon no-uri-inside-ca spiffe://other.org/a:b invalid 'forbid its URI'
uri excluded-below no-uri-inside-ca spiffe://a.third.org/a:b invalid 'forbid its URI'
uri domain-itself no-uri-inside-ca spiffe://third.org/a valid
constrained mail 'permitted;email:example.org' email:a@example.org email:a@other.org
below directory-inside 'nameConstraints=critical,permitted;dirName:d\n[d]\nO=Test' '' valid
subject=/O=Other/CN=a leaf directory-outside directory-inside-ca '' invalid nameConstraints
subject=/CN=a.example.org leaf common-name-inside dns-inside-ca '' valid
subject=/CN=a.other.org leaf common-name-outside dns-inside-ca '' invalid nameConstraints
subject=/CN=localhost leaf common-name-short dns-inside-ca '' invalid nameConstraints
subject='/CN=Alice Smith' leaf common-name-of-person dns-inside-ca '' valid
subject=/CN=10.1.1.1 leaf common-address-inside ip-inside-ca '' valid
subject=/CN=11.1.1.1 leaf common-address-outside ip-inside-ca '' invalid nameConstraints
subject=/CN=a/emailAddress=a@other.org leaf subject-mail-outside mail-inside-ca '' invalid nameConstraints
DOTTED='stricter:every common name with a dot'
subject=/CN=svc_app.prod leaf common-name-of-service dns-inside-ca '' "$DOTTED" nameConstraints
subject=/CN=zk_1.other.org leaf common-name-underscore dns-inside-ca '' "$DOTTED" nameConstraints
subject=/CN=a.other.org/CN=b.example.org leaf common-names dns-inside-ca '' "$DOTTED" nameConstraints
new_ca narrow narrow 'nameConstraints=critical,permitted;DNS:example.org'
issue root-inside narrow "$CA\nsubjectAltName=DNS:a.example.org" && trust=narrow.crt setup root-inside valid
trust=narrow.crt leaf root-outside narrow subjectAltName=DNS:a.other.org 'stricter:name constraints of a trusted' nameConstraints
trust=narrow.crt subject=/CN=john.doe leaf root-dotted narrow '' 'stricter:name constraints of a trusted' nameConstraints
for name in alice localhost '*.other.org' ::1 john-.doe john.doe-; do
  trust=narrow.crt subject=/CN=$name leaf "root-common-name-${name//[*:]/}" narrow '' valid
done

# Files.
pem() { # NAME VERDICT COMMAND...
  "${@:3}" | cat - "${of:-deep}.chain" >"$1.pem"
  setup "$1" "$2"
}
FORMS='key:Private keys in PEM'
encrypt=(openssl pkcs8 -topk8 -in p256.key -passout "pass:$SECRET")
password=$SECRET pem pbes1 valid "${encrypt[@]}" -v1 PBE-SHA1-3DES
password=$SECRET pem pbes2-aes valid "${encrypt[@]}" -v2 aes-256-cbc
password=$SECRET pem pbes2-3des "$FORMS" "${encrypt[@]}" -v2 des3
password=$SECRET pem scrypt "$FORMS" "${encrypt[@]}" -scrypt
password=$SECRET pem traditional "$FORMS" openssl ec -in p256.key -aes128 -passout "pass:$SECRET"
pem sec1 "$FORMS" openssl ec -in p256.key
of=key-rsa2048 pem pkcs1 "$FORMS" openssl rsa -in rsa2048.key -traditional
cat deep.chain p256.key >key-last.pem && setup key-last valid
sed 's/$/\r/' deep.pem >crlf.pem && setup crlf valid
sed 's/^/  /' deep.pem >indented.pem && setup indented "$FORMS"
printf '\xef\xbb\xbf' | cat - deep.pem >bom.pem && setup bom valid
iconv -t UTF-16 deep.pem >utf-16.pem && setup utf-16 'key:UTF-16'
p12 openssl.p12 deep && binary openssl.p12 valid
p12 legacy.p12 deep -legacy && binary legacy.p12 valid
p12 3des.p12 deep -keypbe PBE-SHA1-3DES -certpbe PBE-SHA1-3DES -macalg sha1 && binary 3des.p12 valid
p12 sha512.p12 deep -macalg sha512 -certpbe NONE && binary sha512.p12 valid
p12 no-mac.p12 deep -nomac && binary no-mac.p12 valid
import openssl.p12 keytool.jks JKS && binary keytool.jks valid
keytool -genkeypair -keyalg EC -groupname secp384r1 -dname CN=keytool -alias a -keystore keytool.p12 -storepass $SECRET
openssl pkcs12 -in keytool.p12 -passin "pass:$SECRET" -nokeys -out keytool.crt
trust=keytool.crt binary keytool.p12 valid
for type in jks p12; do
  keytool -importcert -file root.crt -keystore "trust.$type" -storetype "${type/p12/pkcs12}" -storepass $SECRET
  trust=trust.$type trust_password=$SECRET store=deep.pem setup "trust-$type" valid
done
openssl pkcs12 -export -nokeys -in root.crt -passout "pass:$SECRET" -out unmarked.p12
trust=unmarked.p12 trust_password=$SECRET store=deep.pem setup trust-unmarked 'trust:A trust store in PKCS#12 that OpenSSL'

# Several keys in a store. The first is the wrong one.
versions=TLSv1.3,TLSv1.2
several() { # FILE FIRST SECOND [VERDICT]
  p12 "$1" "$2" && p12 second.p12 "$3" && import second.p12 "$1"
  binary "$1" "${4:-valid}"
}
several renewed.p12 expired both-uses
several renewed-to-sign.p12 expired signs 'choice:keyAgreement'
import renewed.p12 renewed.jks JKS && binary renewed.jks valid
several directions.p12 server-only client-only
several kinds.p12 key-rsa1024 key-p384
p12 two-cas.p12 foreign && import openssl.p12 two-cas.p12 && binary two-cas.p12 client 'its issuer is unknown'

# CRLs. Each has an address of its own, because both sides keep them.
versions=TLSv1.3
crl() { # NAME ISSUER [ARGUMENT...]
  ca "$2" -gencrl -crldays 9 "${@:3}" | openssl crl -outform DER -out "$1.crl"
}
listed() { # NAME ISSUER CRL VERDICT [REASON]
  option=${option:-crl} leaf "$1" "$2" "crlDistributionPoints=URI:$url/$3.crl" "${@:4}"
}
listed crl-good root root valid
listed crl-revoked root root invalid 'revoked by its issuer'
for name in kept lost; do
  new_ca $name root "crlDistributionPoints=URI:$url/root.crl"
  crl $name $name
done
new_ca no-signer root "keyUsage=keyCertSign\ncrlDistributionPoints=URI:$url/root.crl"
crl no-signer no-signer
listed crl-below kept kept valid
# The path ends at the first trusted CA, which needs no CRL then, in whatever order the store has them.
crl middle middle
cat root.crt middle.crt >root-first.crt && cat middle.crt root.crt >root-last.crt
for order in first last; do trust=root-$order.crt listed "crl-root-$order" middle middle valid; done
listed crl-ca-revoked lost lost invalid 'certificate of CN=lost,O=Test: revoked'
listed crl-ca-may-not-sign no-signer no-signer invalid cRLSign
trust=no-signer.crt option=crl store=crl-ca-may-not-sign.pem setup crl-anchor-may-not-sign valid
store=crl-revoked.pem setup crl-not-asked valid
option=crl store=judge.pem setup crl-not-named invalid 'names no CRL'
listed crl-missing root missing invalid 'status 404'
listed crl-of-another root kept invalid 'for other certificates'
crl forged namesake && listed crl-forged root forged invalid 'not signed by its issuer'
crl version-1 root && listed crl-version-1 root version-1 valid
ca root -gencrl -crldays 9 -out pem.crl && listed crl-pem root pem valid
crl old root -crl_lastupdate 200101000000Z -crl_nextupdate 210101000000Z && listed crl-expired root old invalid expired
crl early root -crl_lastupdate "$(date -u -d '+2 days' +%y%m%d%H%M%SZ)" && listed crl-future root early invalid future
crl skewed root -crl_lastupdate "$(date -u -d '+10 min' +%y%m%d%H%M%SZ)" && listed crl-skewed root skewed valid
crl late root -crl_lastupdate 200101000000Z -crl_nextupdate "$(date -u -d '-2 min' +%y%m%d%H%M%SZ)" && listed crl-late root late valid
crl pss-sha1 ca-rsa2048 -md sha1 -sigopt rsa_padding_mode:pss
trust=ca-rsa2048.crt listed crl-pss-sha1 ca-rsa2048 pss-sha1 'fetched:in CRLs' 'signed with rsassaPss'
crl pss ca-rsa2048 -sigopt rsa_padding_mode:pss && trust=ca-rsa2048.crt listed crl-pss ca-rsa2048 pss valid
crl_extensions='2.5.29.27=critical,DER:020101\n2.5.29.20=DER:020102\nauthorityKeyIdentifier=keyid' crl delta root -crlexts e
listed crl-delta root delta invalid 'delta CRL'
before_whole() { # NAME FIRST_CRL VERDICT [REASON]
  option=crl leaf "$1" root "crlDistributionPoints=URI:$url/$2.crl,URI:$url/$1.crl" "${@:3}"
  [ "$3" != invalid ] || ca root -revoke "$1.crt"
  crl "$1" root
}
before_whole crl-delta-then-good delta valid
before_whole crl-delta-then-revoked delta invalid 'revoked by its issuer'
before_whole crl-missing-then-good never-asked valid
scoped() { # NAME SCOPE VERDICT [REASON]
  crl_extensions="issuingDistributionPoint=critical,@s\n[s]\n$2" crl "$1" root -crlexts e
  listed "crl-$1" root "$1" "${@:3}"
}
scoped own-part "fullname=URI:$url/own-part.crl" valid
scoped other-part "fullname=URI:$url/else.crl" invalid 'for other certificates'
scoped only-cas onlyCA=TRUE invalid 'for other certificates'
scoped only-users onlyuser=TRUE valid
new_ca no-user root "crlDistributionPoints=URI:$url/only-users.crl" && crl no-user no-user
listed crl-ca-among-users no-user no-user invalid 'for other certificates'
scoped some-reasons onlysomereasons=keyCompromise invalid 'a partial one'
for part in other-part only-cas some-reasons; do before_whole "crl-$part-then-revoked" $part invalid 'revoked by its issuer'; done
for part in kept forged only-cas; do before_whole "crl-$part-then-good" $part valid; done
scoped indirect indirectCRL=TRUE 'fetched:indirect' 'an indirect CRL'
scoped capitals "fullname=URI:${url/http/HTTP}/capitals.crl" 'fetched:letter for letter' 'letter for letter'
crl_extensions=1.2.3.4=critical,ASN1:NULL crl critical root -crlexts e
listed crl-critical root critical invalid 'unknown extension that is critical'
# Entries that openssl cannot write: their bytes are replaced, and the list is signed again.
hex() { od -An -v -tx1 "$@" | tr -d ' \n'; }
unhex() { tr a-f A-F | basenc --base16 -d; }
key=rsa2048 new_ca entries entries
trust=entries.crt listed crl-entry-removed entries entries invalid 'revoked by its issuer'
trust=entries.crt listed crl-entry-critical entries entries invalid 'revoked by its issuer'
trust=entries.crt listed crl-entry-of-another entries entries valid
ca entries -revoke crl-entry-removed.crt -crl_reason removeFromCRL
ca entries -revoke crl-entry-critical.crt -crl_compromise 20200101000000Z
crl entries entries
# In place of invalidityDate, the critical extension 1.2.3.4 of the same length.
list=$(hex entries.crl | sed 's/0603551d180411180f.\{30\}/06032a03040101ff040e040c000000000000000000000000/')
[ "$list" != "$(hex entries.crl)" ]
# The signed part lies between a head of 4 bytes, and 276 with the algorithm and the signature.
unhex <<<"${list:8:-552}" | openssl dgst -sha256 -sign entries.key -out signature
unhex <<<"${list:0:-512}$(hex signature)" >entries.crl
ca root -revoke crl-revoked.crt
ca root -revoke lost.crt -crl_reason keyCompromise
crl_extensions=authorityKeyIdentifier=keyid crl root root -crlexts e
crl plain root && listed crl-without-extensions root plain valid

# OCSP. The answers are made beforehand.
asked() { # NAME STATUS SIGNER VERDICT [REASON]; more, about, hash, nonce
  option=ocsp leaf "$1" root "authorityInfoAccess=OCSP;URI:$url/$1.ocsp\n${more:-}" "${@:4}"
  case $2 in
    away) return ;;
    good) ca root -valid "$1.crt" ;;
    revoked) ca root -revoke "$1.crt" ;;
  esac
  openssl ocsp -issuer root.crt -cert "${about:-$1}.crt" -no_nonce -reqout request
  if [ -n "${nonce:-}" ]; then
    # The responder copies this extension, with its flag.
    local fields
    fields=$(hex -j 4 request)a2163014301206092b06010505073001020101ff04020400
    printf '30%02x30%02x%s' $((${#fields} / 2 + 2)) $((${#fields} / 2)) "$fields" | unhex >request
  fi
  openssl ocsp -index root.index -CA root.crt -rsigner "$3.crt" -rkey "$3.key" -reqin request \
    -noverify -ndays 1 -rmd "${hash:-sha256}" -respout "$1.ocsp"
}
key=ec256 issue responder root "$LEAF\nextendedKeyUsage=OCSPSigning\nnoCheck=yes"
key=ec256 issue foreign-responder other "$LEAF\nextendedKeyUsage=OCSPSigning\nnoCheck=yes"
key=ec256 dates=$PAST issue expired-responder root "$LEAF\nextendedKeyUsage=OCSPSigning\nnoCheck=yes"
asked ocsp-good good root valid
nonce=critical asked ocsp-critical good root invalid 'an extension that is critical'
asked ocsp-delegated good responder valid
key=rsa2048 issue rsa-responder root "$LEAF\nextendedKeyUsage=OCSPSigning\nnoCheck=yes"
key=ec256 issue sha1-responder root "$LEAF\nextendedKeyUsage=OCSPSigning\nnoCheck=yes" -sha1
hash=sha1 asked ocsp-sha1 good rsa-responder valid
hash=md5 asked ocsp-md5 good rsa-responder invalid 'signed with md5WithRSA'
asked ocsp-by-sha1-responder good sha1-responder "fetched:an OCSP responder's certificate" 'OCSP responder is invalid'
asked ocsp-revoked revoked root invalid 'revoked by its issuer'
asked ocsp-unknown unknown root invalid 'does not know it'
about=ocsp-good asked ocsp-about-another good root invalid 'does not know it'
for signer in no-ca foreign-responder expired-responder namesake; do
  asked "ocsp-by-$signer" good $signer invalid 'OCSP responder is invalid'
done
asked ocsp-away away root invalid 'no answer of OCSP'
more="crlDistributionPoints=URI:$url/root.crl" asked ocsp-away-crl-good away root valid
more="crlDistributionPoints=URI:$url/root.crl" asked ocsp-revoked-crl-good revoked root invalid 'revoked by'
option=ocsp store=crl-revoked.pem setup ocsp-not-named-crl-revoked invalid 'revoked by its issuer'
option=crl store=ocsp-good.pem setup ocsp-not-asked invalid 'names no CRL'
