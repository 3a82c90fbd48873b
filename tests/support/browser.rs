//! A real browser: Chromium without a window, controlled over WebDriver.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use zabkeeper::compare::launch::process::Process;

use super::skip::skip_unless_required;
use super::{TIMEOUT, wait_until};

/// A browser with one page. Dropping it ends it.
pub struct Browser {
    driver: SocketAddr,
    session: String,
    _process: Process,
}

impl Browser {
    /// Starts it; `None`, with a message, if Chromium is not installed. With
    /// `ZABKEEPER_REQUIRE_BROWSER=1` that is a failure.
    pub fn start() -> Option<Browser> {
        if !has_chromium() {
            skip_unless_required("BROWSER", "chromium or chromedriver is missing");
            return None;
        }
        let (process, driver) = start_driver();
        let mut arguments = vec![
            "--headless",
            "--disable-gpu",
            "--disable-quic",
            "--no-first-run",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
            "--disable-dev-shm-usage",
            "--hide-scrollbars",
            // It ends with the driver.
            "--remote-debugging-pipe",
            "--lang=en",
        ];
        if rustix::process::getuid().is_root() {
            arguments.push("--no-sandbox");
        }
        let capabilities = json!({
            "browserName": "chrome",
            "goog:chromeOptions": {"args": arguments},
            "goog:loggingPrefs": {"browser": "ALL"},
        });
        let answer = call(
            driver,
            "POST",
            "/session",
            &json!({"capabilities": {"alwaysMatch": capabilities}}),
        );
        let session = answer["sessionId"].as_str().unwrap_or_else(|| panic!("{answer}")).to_owned();
        Some(Browser { driver, session, _process: process })
    }

    fn post(&self, path: &str, body: &Value) -> Value {
        let answer = call(self.driver, "POST", &format!("/session/{}/{path}", self.session), body);
        assert!(answer.get("error").is_none(), "{path} {body}: {answer}");
        answer
    }

    /// Opens a page.
    pub fn open(&self, url: &str) {
        self.post("url", &json!({"url": url}));
    }

    /// The value of an expression on the page.
    pub fn value(&self, expression: &str) -> Value {
        let script = format!("return {expression}");
        self.post("execute/sync", &json!({"script": script, "args": []}))
    }

    /// Waits until an expression is true on the page.
    pub fn await_that(&self, expression: &str) {
        let is_so = || (self.value(&format!("Boolean({expression})")) == true).then_some(());
        if wait_until(TIMEOUT, is_so).is_none() {
            let page = self.value("document.body.innerText");
            panic!(
                "{expression}: never\n{}\n{:?}",
                page.as_str().unwrap_or_default(),
                self.errors()
            );
        }
    }

    /// Presses keys, one after the other, wherever the focus is.
    pub fn press(&self, keys: &str) {
        let actions: Vec<Value> = keys
            .chars()
            .flat_map(|key| ["keyDown", "keyUp"].map(|kind| json!({"type": kind, "value": key})))
            .collect();
        self.post(
            "actions",
            &json!({"actions": [{"type": "key", "id": "keys", "actions": actions}]}),
        );
    }

    /// A window of this size, with a light or a dark system.
    pub fn set_viewport(&self, width: u32, height: u32, is_dark: bool) {
        let scheme = if is_dark { "dark" } else { "light" };
        let features = json!([{"name": "prefers-color-scheme", "value": scheme}]);
        self.control("Emulation.setEmulatedMedia", &json!({"features": features}));
        let size = json!({"width": width, "height": height, "deviceScaleFactor": 1,
                          "mobile": width < 600});
        self.control("Emulation.setDeviceMetricsOverride", &size);
    }

    /// Saves downloads in this folder.
    pub fn download_into(&self, folder: &Path) {
        self.control(
            "Page.setDownloadBehavior",
            &json!({"behavior": "allow", "downloadPath": folder}),
        );
    }

    fn control(&self, command: &str, parameters: &Value) {
        self.post("goog/cdp/execute", &json!({"cmd": command, "params": parameters}));
    }

    /// Keeps a picture of the window.
    pub fn photograph(&self, file: &Path) {
        let path = format!("/session/{}/screenshot", self.session);
        let picture = call(self.driver, "GET", &path, &Value::Null);
        let bytes = STANDARD.decode(picture.as_str().expect("a picture")).unwrap();
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, bytes).unwrap();
    }

    /// The errors that the browser has found since the last call: wrong scripts, and what the policy
    /// refuses.
    pub fn errors(&self) -> Vec<String> {
        let log = self.post("se/log", &json!({"type": "browser"}));
        let entries = log.as_array().into_iter().flatten();
        let errors = entries.filter(|entry| entry["level"] == "SEVERE");
        errors.map(|entry| entry["message"].to_string()).collect()
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // Ends Chromium, which the driver would leave running.
        let path = format!("/session/{}", self.session);
        let _ = try_call(self.driver, "DELETE", &path, &Value::Null);
    }
}

fn has_chromium() -> bool {
    ["chromium", "chromedriver"].iter().all(|program| {
        let version = Command::new(program).arg("--version").stderr(Stdio::null()).output();
        version.is_ok_and(|output| output.status.success())
    })
}

/// The driver and its address. It takes the same port for IPv4 and IPv6, and ends if only one of the two
/// is free.
fn start_driver() -> (Process, SocketAddr) {
    for _ in 0..10 {
        let output = tempfile::NamedTempFile::new().unwrap();
        let mut command = Command::new("chromedriver");
        command.arg("--port=0").stdout(output.reopen().unwrap()).stderr(Stdio::null());
        let mut process = Process::spawn(&mut command, None).unwrap();
        let port = wait_until(TIMEOUT, || {
            let has_ended = process.ended().is_some();
            let text = std::fs::read_to_string(output.path()).unwrap();
            let port = text.split_once("successfully on port ");
            let port = port.and_then(|(_, rest)| rest.split_once('.')?.0.parse::<u16>().ok());
            (port.is_some() || has_ended).then_some(port)
        });
        if let Some(port) = port.flatten() {
            return (process, SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        }
    }
    panic!("chromedriver does not start");
}

fn call(driver: SocketAddr, method: &str, path: &str, body: &Value) -> Value {
    try_call(driver, method, path, body).unwrap_or_else(|error| panic!("{method} {path}: {error}"))
}

/// The `value` of the driver's answer.
fn try_call(driver: SocketAddr, method: &str, path: &str, body: &Value) -> std::io::Result<Value> {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let mut socket = TcpStream::connect(driver)?;
    socket.set_read_timeout(Some(3 * TIMEOUT))?;
    write!(
        socket,
        "{method} {path} HTTP/1.1\r\nHost: {driver}\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\nConnection: close\r\n\r\n{body}",
        body.len()
    )?;
    let mut answer = BufReader::new(socket);
    let mut length = 0;
    loop {
        let mut line = String::new();
        answer.read_line(&mut line)?;
        if line.trim().is_empty() {
            break;
        }
        if let Some((name, value)) = line.split_once(':')
            && name.eq_ignore_ascii_case("content-length")
        {
            length = value.trim().parse().unwrap_or(0);
        }
    }
    let mut content = vec![0; length];
    answer.read_exact(&mut content)?;
    let answer: Value = serde_json::from_slice(&content)?;
    Ok(answer["value"].clone())
}
