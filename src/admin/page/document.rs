//! The page as one document, with its style and its script. Nothing comes from elsewhere, and the
//! browser is told to accept nothing else.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest, Sha256};

use crate::http::Response;

const HTML: &str = include_str!("page.html");
const STYLE: &str = include_str!("page.css");
/// In the order in which the browser reads them.
const SCRIPTS: [&str; 9] = [
    include_str!("script/common.js"),
    include_str!("script/charts.js"),
    include_str!("script/sessions.js"),
    include_str!("script/node.js"),
    include_str!("script/tree.js"),
    include_str!("script/sign_in.js"),
    include_str!("script/ensemble.js"),
    include_str!("script/heaviest.js"),
    include_str!("script/page.js"),
];

/// The document, and the policy that admits its own style and script only.
pub(super) struct Document {
    html: String,
    policy: String,
}

impl Document {
    pub(super) fn new() -> Document {
        let script = SCRIPTS.concat();
        let hash = |text: &str| STANDARD.encode(Sha256::digest(text));
        let policy = format!(
            "default-src 'none'; script-src 'sha256-{}'; style-src 'sha256-{}'; \
             connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; \
             frame-ancestors 'none'",
            hash(&script),
            hash(STYLE)
        );
        let html = HTML.replace("/* style */", STYLE).replace("/* script */", &script);
        Document { html, policy }
    }

    pub(super) fn response(&self) -> Response {
        let mut response = Response::new(200, "text/html; charset=utf-8", self.html.as_str());
        response.headers.extend([
            ("Content-Security-Policy", self.policy.clone()),
            ("Cache-Control", "no-cache".to_owned()),
            ("Referrer-Policy", "no-referrer".to_owned()),
            ("X-Content-Type-Options", "nosniff".to_owned()),
        ]);
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The text between two tags.
    fn between<'a>(html: &'a str, open: &str, close: &str) -> &'a str {
        html.split_once(open).unwrap().1.split_once(close).unwrap().0
    }

    #[test]
    fn the_policy_admits_what_the_document_has() {
        let Document { html, policy } = Document::new();
        for (open, close) in [("<script>", "</script>"), ("<style>", "</style>")] {
            assert_eq!(html.matches(open).count(), 1);
            let hash = STANDARD.encode(Sha256::digest(between(&html, open, close)));
            assert!(policy.contains(&format!("'sha256-{hash}'")), "{open}");
        }
        assert!(!policy.contains("unsafe"));
    }

    #[test]
    fn nothing_comes_from_elsewhere() {
        let html = Document::new().html;
        // This is the name of a format. No browser connects to it.
        let html = html.replace("http://www.w3.org/2000/svg", "");
        for address in ["http://", "https://", "src=", "@import", "url("] {
            assert!(!html.contains(address), "{address}");
        }
    }
}
