//! Compiles a regular expression in the dialect of `java.util.regex.Pattern` with the `regex` crate.
//!
//! Gap: look-around, back references and atomic groups are refused. `(?i)` also ignores the case of
//! letters beyond ASCII, and a possessive quantifier acts as a greedy one.

use std::str::Chars;

use regex::{Regex, RegexBuilder, escape};

/// A compiled expression may use this much memory.
const REGEX_BYTES_MAX: usize = 10 << 20;

/// Java's names for the classes of POSIX, which have only ASCII characters.
const POSIX_CLASSES: [&str; 13] = [
    "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank",
    "Cntrl", "XDigit", "Space",
];

/// Errors: the expression is malformed, or needs something that the crate lacks.
pub fn compile(expression: &str) -> Result<Regex, String> {
    build(&translate(expression)?)
}

/// The same for an expression that has to match a whole text (`Matcher.matches`).
pub(super) fn compile_anchored(expression: &str) -> Result<Regex, String> {
    build(&format!("^(?:{})$", translate(expression)?))
}

fn build(translated: &str) -> Result<Regex, String> {
    let compiled = RegexBuilder::new(translated).size_limit(REGEX_BYTES_MAX).build();
    // The lines before the last one show the translation, which the user has not written.
    compiled.map_err(|error| {
        let text = error.to_string();
        text.lines().last().unwrap_or(&text).trim_start_matches("error: ").to_owned()
    })
}

fn translate(expression: &str) -> Result<String, String> {
    let (mut out, mut chars) = (String::new(), expression.chars());
    let mut class_depth = 0_usize;
    while let Some(c) = chars.next() {
        match c {
            '\\' => out.push_str(&translate_escape(&mut chars)?),
            // `[[:alpha:]]` and `~~` are plain characters in Java.
            ':' | '~' if class_depth > 0 => out.push_str(&code_point(c.into())),
            // The crate takes this flag for "not greedy".
            '(' if class_depth == 0 && has_flag(chars.as_str(), 'U') => {
                return Err("the flag U is not supported".to_owned());
            }
            c => {
                class_depth += usize::from(c == '[');
                class_depth = class_depth.saturating_sub(usize::from(c == ']'));
                out.push(c);
            }
        }
    }
    Ok(out)
}

/// Whether the text after a `(` sets or clears this flag.
fn has_flag(group: &str, flag: char) -> bool {
    let is_flag = |c: &char| c.is_ascii_alphabetic() || *c == '-';
    group.strip_prefix('?').is_some_and(|rest| rest.chars().take_while(is_flag).any(|c| c == flag))
}

/// Takes what follows a backslash.
fn translate_escape(chars: &mut Chars<'_>) -> Result<String, String> {
    let letter = chars.next().ok_or("the expression ends with a backslash")?;
    let rest = chars.as_str();
    // The capital letter is the complement.
    let class = |members: &str| match letter.is_ascii_uppercase() {
        true => format!("[^{members}]"),
        false => format!("[{members}]"),
    };
    let (translated, rest) = match letter {
        'Q' => {
            let (quoted, rest) = rest.split_once("\\E").unwrap_or((rest, ""));
            (escape(quoted), rest)
        }
        'd' | 'D' => (class("[:digit:]"), rest),
        'w' | 'W' => (class("[:word:]"), rest),
        's' | 'S' => (class("[:space:]"), rest),
        'h' | 'H' => (class(r"\t\x{180e}\p{Zs}"), rest),
        'v' | 'V' => (class(r"\n-\r\x{85}\x{2028}\x{2029}"), rest),
        'p' | 'P' => match rest.strip_prefix('{').and_then(|rest| rest.split_once('}')) {
            Some((name, rest)) => (class(&property(name)), rest),
            None => (format!("\\{letter}"), rest),
        },
        'Z' => (r"\z".to_owned(), rest),
        'e' => (code_point(0x1b), rest),
        '0' => {
            let digits_max = if rest.starts_with(['0', '1', '2', '3']) { 3 } else { 2 };
            let digits = rest.chars().take(digits_max).take_while(|c| c.is_digit(8)).count();
            let (octal, rest) = rest.split_at(digits);
            let code = u32::from_str_radix(octal, 8).map_err(|_| "\\0 needs octal digits")?;
            (code_point(code), rest)
        }
        c if c.is_ascii_alphanumeric() => (format!("\\{c}"), rest),
        c => (code_point(c.into()), rest),
    };
    *chars = rest.chars();
    Ok(translated)
}

/// The members of `\p{name}`, for the inside of a class.
fn property(name: &str) -> String {
    match name {
        name if POSIX_CLASSES.contains(&name) => format!("[:{}:]", name.to_ascii_lowercase()),
        "javaLowerCase" => r"\p{Lowercase}".to_owned(),
        "javaUpperCase" => r"\p{Uppercase}".to_owned(),
        "javaLetter" => r"\p{L}".to_owned(),
        "javaDigit" => r"\p{Nd}".to_owned(),
        "javaLetterOrDigit" => r"\p{L}\p{Nd}".to_owned(),
        name => format!("\\p{{{name}}}"),
    }
}

fn code_point(code: u32) -> String {
    format!("\\x{{{code:x}}}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expressions_mean_what_they_mean_in_java() {
        for (expression, matching, other) in [
            ("(?i)@ex.org", "@EX.ORG", "@EX.COM"),
            (r"\p{Lower}+\P{Digit}", "ab_", "äb_"),
            (r"[\p{Upper}\d]+", "A1", "A١"),
            (r"[^\W_]+", "a1", "é"),
            (r"\Qa.[b\E+\Q*", "a.[bb*", "ax[b*"),
            (r"\p{L}\pL\p{IsAlphabetic}\p{javaLowerCase}", "éaßä", "éaßÄ"),
            (r"\<a\>\@\-\_", "<a>@-_", "a"),
            ("[[:alpha:]]", ":", "b"),
            (r"\0101\u0042\x43\h\Z", "ABC ", "ABC"),
        ] {
            let regex = compile_anchored(expression).unwrap();
            assert!(regex.is_match(matching) && !regex.is_match(other), "{expression}");
        }
    }

    #[test]
    fn what_the_crate_lacks_is_refused_in_one_line() {
        for expression in ["a(?=b)", r"(a)\1", "(?U)a", "a\\", r"\0", r"\p{Nothing}", "(?>a)"] {
            let error = compile(expression).unwrap_err();
            assert_eq!(error.lines().count(), 1, "{expression}: {error}");
        }
    }
}
