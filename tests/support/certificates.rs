//! Key and trust stores for servers and clients under test, from `tests/golden/tls/trust.tsv`, and those
//! of CAs that revoke certificates.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use tempfile::TempDir;

/// A folder with the stores of one certificate.
pub struct Certificates(TempDir);

impl Certificates {
    /// The certificate of this name in the golden file, and a trust store with its CA.
    /// `both` is fit for clients and servers.
    pub fn new(name: &str) -> Certificates {
        let rows = include_str!("../golden/tls/trust.tsv").lines();
        let mut rows = rows.map(|row| row.split('\t').collect::<Vec<_>>());
        let row = rows.find(|row| row[0] == name).unwrap();
        let folder = TempDir::with_prefix("zabkeeper-certificates-").unwrap();
        let chain: String = row[2].split(',').map(|hex| pem("CERTIFICATE", hex)).collect();
        let key_store = pem("PRIVATE KEY", row[1]) + &chain;
        fs::write(folder.path().join("key.pem"), key_store).unwrap();
        fs::write(folder.path().join("trust.pem"), pem("CERTIFICATE", row[3])).unwrap();
        Certificates(folder)
    }

    /// A certificate of `openssl` for 127.0.0.1 with this subject, and its CA. Both keys are on this
    /// curve.
    pub fn generated(curve: &str, subject: &str) -> Certificates {
        let folder = TempDir::with_prefix("zabkeeper-certificates-").unwrap();
        let script = r#"set -e
            key="-newkey ec -pkeyopt ec_paramgen_curve:$0 -nodes"
            openssl req -x509 $key -keyout ca.key -subj /CN=CA -days 99 -out trust.pem
            echo subjectAltName=critical,IP:127.0.0.1 >extensions
            openssl req -new $key -keyout key.pem -subj "$1" -out request
            openssl x509 -req -in request -CA trust.pem -CAkey ca.key -days 99 -extfile extensions >>key.pem"#;
        let certificates = Certificates(folder);
        certificates.run(script, &[curve, subject]);
        certificates
    }

    /// The key store of another certificate from the CA of [`Certificates::generated`], with this
    /// common name and these lines of extensions.
    pub fn issue(&self, name: &str, extensions: &str) -> PathBuf {
        let script = r#"set -e
            echo "$1" >extensions
            openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$0.pem" \
                -subj "/CN=$0" -out request
            openssl x509 -req -in request -CA trust.pem -CAkey ca.key -days 99 -extfile extensions >>"$0.pem""#;
        self.run(script, &[name, extensions]);
        self.0.path().join(format!("{name}.pem"))
    }

    /// An empty CRL, in PEM, of the CA of [`Certificates::generated`].
    pub fn crl(&self) -> Vec<u8> {
        let script = r#"set -e
            : >index
            printf '[ca]\ndefault_ca=a\n[a]\ndatabase=index\ndefault_md=sha256\n' >ca.conf
            openssl ca -config ca.conf -keyfile ca.key -cert trust.pem -gencrl -crldays 9"#;
        self.run(script, &[])
    }

    /// Runs a script in the folder, and returns its output.
    fn run(&self, script: &str, args: &[&str]) -> Vec<u8> {
        let mut shell = Command::new("sh");
        // Each call of openssl would first read all public CAs.
        shell.env("SSL_CERT_FILE", "/dev/null").current_dir(&self.0);
        let made = shell.args(["-c", script]).args(args).output().unwrap();
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        made.stdout
    }

    /// The file with the key and the certificates.
    pub fn key_store(&self) -> PathBuf {
        self.0.path().join("key.pem")
    }

    /// The file with the trusted certificate.
    pub fn trust_store(&self) -> PathBuf {
        self.0.path().join("trust.pem")
    }

    /// Lines of `zoo.cfg`. `prefix` is `ssl.` or `ssl.quorum.`.
    pub fn conf(&self, prefix: &str) -> [String; 2] {
        let line = |key, path: &Path| format!("{prefix}{key}.location={}", path.display());
        [line("keyStore", &self.key_store()), line("trustStore", &self.trust_store())]
    }
}

/// A folder with certificates of OpenSSL, see `certificates.sh`. A web server has the CRLs,
/// for as long as the process lives.
pub struct RevocableCertificates(TempDir);

impl RevocableCertificates {
    /// `None` if there is no `openssl`.
    pub fn new() -> Option<RevocableCertificates> {
        Command::new("openssl").arg("version").output().ok()?;
        let folder = TempDir::with_prefix("zabkeeper-certificates-").unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port().to_string();
        serve(listener, folder.path());
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/support/certificates.sh");
        let output = Command::new(script).arg(folder.path()).arg(port).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Some(RevocableCertificates(folder))
    }

    /// The file with the key and the certificates of this name.
    pub fn key_store(&self, name: &str) -> PathBuf {
        self.0.path().join(format!("{name}.store.pem"))
    }

    /// The file with the certificate that all others depend on.
    pub fn trust_store(&self) -> PathBuf {
        self.0.path().join("root.pem")
    }
}

/// Gives the files of `folder` to everybody who asks. Of a request for OCSP it ignores the body, or
/// the rest of the path.
pub fn serve(listener: TcpListener, folder: &Path) {
    let folder = folder.to_owned();
    thread::spawn(move || {
        while let Ok((mut socket, _)) = listener.accept() {
            let mut reader = BufReader::new(socket.try_clone().unwrap());
            let lines = reader.by_ref().lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let length =
                |line: &String| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok();
            let _ = reader.read_exact(&mut vec![0; head.iter().find_map(length).unwrap_or(0)]);
            let name = head.first().and_then(|request| request.split([' ', '/']).nth(2));
            let (status, list) = match fs::read(folder.join(name.unwrap_or_default())) {
                Ok(file) => ("200 OK", file),
                Err(_) => ("404 Not Found", Vec::new()),
            };
            let head = format!("HTTP/1.0 {status}\r\nContent-Length: {}\r\n\r\n", list.len());
            let _ = socket.write_all(&[head.as_bytes(), &list].concat()); // The client may be gone.
        }
    });
}

fn pem(label: &str, hex: &str) -> String {
    let digits = hex.as_bytes().chunks(2);
    let bytes: Vec<u8> = digits
        .map(|pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap())
        .collect();
    let text = BASE64_STANDARD.encode(bytes);
    // Java wants lines.
    let lines: String = text
        .as_bytes()
        .chunks(64)
        .map(|l| std::str::from_utf8(l).unwrap().to_owned() + "\n")
        .collect();
    format!("-----BEGIN {label}-----\n{lines}-----END {label}-----\n")
}
