//! Names of clients: Kerberos principals, and the rules that turn them into the ids of the scheme
//! `sasl` (`KerberosName`, `SaslServerCallbackHandler`). A client is refused if no rule fits its
//! name.

use regex::Regex;

use super::{SaslError, java_regex};

/// `service/host@REALM`. A name without `@` is all service, as of a DIGEST-MD5 user.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KerberosName<'a> {
    /// The part before the first `/` or `@`: a service, or a user.
    pub service: &'a str,
    /// The part between them.
    pub host: Option<&'a str>,
    /// The part after `@`.
    pub realm: Option<&'a str>,
}

impl<'a> KerberosName<'a> {
    /// Errors: a name with `@` has more than one of `/` or `@`, or a `/` after the `@`.
    pub fn parse(name: &'a str) -> Result<KerberosName<'a>, SaslError> {
        let Some((principal, realm)) = name.split_once('@') else {
            return Ok(KerberosName { service: name, host: None, realm: None });
        };
        let (service, host) = match principal.split_once('/') {
            Some((service, host)) => (service, Some(host)),
            None => (principal, None),
        };
        if realm.contains(['/', '@']) || host.is_some_and(|host| host.contains('/')) {
            return Err(SaslError::refused("Malformed Kerberos name"));
        }
        Ok(KerberosName { service, host, realm: Some(realm) })
    }
}

/// The way from a proved name to an id.
#[derive(Debug, Clone)]
pub struct IdRules {
    rules: Vec<Rule>,
    /// The realm whose names the rule `DEFAULT` is for.
    default_realm: String,
    removes_host: bool,
    removes_realm: bool,
}

/// A rule of `security.auth_to_local`.
#[derive(Debug, Clone)]
enum Rule {
    /// `DEFAULT`: names of the own realm become their first part.
    Default,
    /// `RULE:[parts:format](matches)s/from/to/g`
    Rule { parts: usize, format: Vec<Piece>, matches: Option<Regex>, edit: Option<Edit> },
}

/// A piece of a format.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Piece {
    Text(String),
    /// 0 is the realm, 1 the service, 2 the host.
    Part(usize),
}

/// `s/from/to/g`
#[derive(Debug, Clone)]
struct Edit {
    from: Regex,
    to: Vec<Piece>,
    is_repeated: bool,
}

impl IdRules {
    /// Reads the rules (`security.auth_to_local`). `default_realm` is that of this machine; empty if
    /// it has none.
    ///
    /// Errors: a rule is malformed. The texts name it.
    pub fn new(
        rules: &str,
        default_realm: &str,
        removes_host: bool,
        removes_realm: bool,
    ) -> Result<IdRules, SaslError> {
        let default_realm = default_realm.to_owned();
        Ok(IdRules { rules: parse_rules(rules)?, default_realm, removes_host, removes_realm })
    }

    /// The id of a client that has proved this name (`handleAuthorizeCallback`).
    ///
    /// Errors: the name is malformed, or no rule fits it.
    pub fn id(&self, authentication_id: &str) -> Result<String, SaslError> {
        let name = KerberosName::parse(authentication_id)?;
        let mut id = self.short_name(&name)?;
        if let Some(host) = name.host.filter(|_| !self.removes_host) {
            id.extend(["/", host]);
        }
        if let Some(realm) = name.realm.filter(|_| !self.removes_realm) {
            id.extend(["@", realm]);
        }
        Ok(id)
    }

    /// `KerberosName.getShortName`: the result of the first rule for this name.
    fn short_name(&self, name: &KerberosName<'_>) -> Result<String, SaslError> {
        let Some(realm) = name.realm else { return Ok(name.service.to_owned()) };
        let parts = [Some(realm), Some(name.service), name.host];
        let parts: Vec<&str> = parts.into_iter().flatten().collect();
        let applied = self.rules.iter().find_map(|rule| rule.apply(&parts, &self.default_realm));
        let short = applied.ok_or_else(|| SaslError::refused("No rules applied to this name"))?;
        if short.contains(['/', '@']) {
            return Err(SaslError::refused("Non-simple name after auth_to_local rule"));
        }
        Ok(short)
    }
}

impl Rule {
    /// `None` if the rule does not fit the name.
    fn apply(&self, parts: &[&str], default_realm: &str) -> Option<String> {
        let (count, format, matches, edit) = match self {
            Rule::Default => {
                let service = parts.get(1).filter(|_| parts.first() == Some(&default_realm));
                return service.map(|service| (*service).to_owned());
            }
            Rule::Rule { parts, format, matches, edit } => (*parts, format, matches, edit),
        };
        if parts.len() != count + 1 {
            return None;
        }
        let base = join(format, |part| parts.get(part).copied());
        if matches.as_ref().is_some_and(|regex| !regex.is_match(&base)) {
            return None;
        }
        Some(match edit {
            Some(edit) => edit.apply(&base),
            None => base,
        })
    }
}

impl Edit {
    /// Errors: the expression is wrong, or lacks a group that the replacement names.
    fn new(from: &str, to: &str, is_repeated: bool) -> Result<Edit, String> {
        let from = java_regex::compile(from)?;
        let to = pieces(to, Some(&from)).ok_or("a $ in the replacement names no group")?;
        Ok(Edit { from, to, is_repeated })
    }

    /// `Matcher.replaceFirst` or `replaceAll`. Unlike the crate's, that also replaces an empty match
    /// right after another match: `s/.*/x/g` gives `xx`.
    fn apply(&self, text: &str) -> String {
        let (mut edited, mut copied, mut start) = (String::new(), 0, 0);
        while let Some(found) = self.from.captures_at(text, start) {
            let whole = found.get_match();
            edited.push_str(&text[copied..whole.start()]);
            edited.push_str(&join(&self.to, |group| found.get(group).map(|group| group.as_str())));
            (copied, start) = (whole.end(), whole.end());
            if whole.is_empty() {
                start += text[start..].chars().next().map_or(1, char::len_utf8);
            }
            if !self.is_repeated || start > text.len() {
                break;
            }
        }
        edited + &text[copied..]
    }
}

fn join<'a>(pieces: &'a [Piece], part: impl Fn(usize) -> Option<&'a str>) -> String {
    let text = |piece: &'a Piece| match piece {
        Piece::Text(text) => text.as_str(),
        Piece::Part(number) => part(*number).unwrap_or_default(),
    };
    pieces.iter().map(text).collect()
}

/// `KerberosName.parseRules`: rules with or without blanks between them.
fn parse_rules(text: &str) -> Result<Vec<Rule>, SaslError> {
    let mut rules = Vec::new();
    let mut rest = text.trim();
    while !rest.is_empty() {
        let invalid = |why: &str| {
            let text = format!("security.auth_to_local: Invalid rule: {rest}{why}");
            SaslError::login(text)
        };
        let rule;
        (rule, rest) = match rest.strip_prefix("DEFAULT") {
            Some(tail) => (Rule::Default, tail),
            None => parse_rule(rest)
                .ok_or_else(|| invalid(""))?
                .map_err(|error| invalid(&format!(": {error}")))?,
        };
        rules.push(rule);
        rest = rest.trim_start();
    }
    Ok(rules)
}

/// A rule, and the text after it. `None` if there is none; an error for its expressions.
fn parse_rule(text: &str) -> Option<Result<(Rule, &str), String>> {
    let (parts, rest) = text.strip_prefix("RULE:[")?.split_once(':')?;
    let (format, mut rest) = rest.split_once(']')?;
    let parts = parts.parse().ok()?;
    let format = pieces(format, None)?;
    // Java notices a part that does not exist when the first client comes whose name fits the rule.
    if format.iter().any(|piece| matches!(piece, Piece::Part(number) if *number > parts)) {
        return None;
    }
    let mut matches = None;
    if let Some((expression, tail)) = rest.strip_prefix('(').and_then(|r| r.split_once(')')) {
        matches = Some(expression);
        rest = tail;
    }
    let mut edit = None;
    if let Some((from, tail)) = rest.strip_prefix("s/").and_then(|rest| rest.split_once('/'))
        && let Some((to, tail)) = tail.split_once('/')
    {
        rest = tail.strip_prefix('g').unwrap_or(tail);
        edit = Some((from, to, rest.len() < tail.len()));
    }
    let rule = || {
        let matches = matches.map(java_regex::compile_anchored).transpose()?;
        let edit =
            edit.map(|(from, to, is_repeated)| Edit::new(from, to, is_repeated)).transpose()?;
        Ok((Rule::Rule { parts, format, matches, edit }, rest))
    };
    Some(rule())
}

/// Cuts a text at `$n`. A replacement for matches of `groups` also has `${name}`, its numbers go on
/// only while there is such a group, and a backslash takes the next character as it is. `None` for a
/// `$` that names nothing.
fn pieces(text: &str, groups: Option<&Regex>) -> Option<Vec<Piece>> {
    let exists = |number: &usize| groups.is_none_or(|regex| *number < regex.captures_len());
    let digit = |c: &char| c.to_digit(10).map(|digit| digit as usize);
    let mut pieces = Vec::new();
    let mut plain = String::new();
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '$' => {
                let number = if chars.next_if_eq(&'{').is_some() {
                    let name: String = chars.by_ref().take_while(|c| *c != '}').collect();
                    groups?.capture_names().position(|group| group == Some(name.as_str()))?
                } else {
                    let mut number = digit(&chars.next()?).filter(exists)?;
                    while let Some(next) = chars.peek().and_then(digit) {
                        let longer = number.checked_mul(10)?.checked_add(next)?;
                        if !exists(&longer) {
                            break;
                        }
                        number = longer;
                        chars.next();
                    }
                    number
                };
                pieces.push(Piece::Text(std::mem::take(&mut plain)));
                pieces.push(Piece::Part(number));
            }
            '\\' if groups.is_some() => plain.push(chars.next()?),
            c => plain.push(c),
        }
    }
    pieces.push(Piece::Text(plain));
    Some(pieces)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The id of a name, or the error.
    fn check(rules: &str, name: &str, expected: Result<&str, &str>) {
        let id = IdRules::new(rules, "R", false, false).and_then(|rules| rules.id(name));
        let expected = expected.map(str::to_owned).map_err(str::to_owned);
        assert_eq!(id.map_err(|error| error.to_string()), expected, "{rules}: {name}");
    }

    #[test]
    fn names_of_the_own_realm_keep_their_parts() {
        check("DEFAULT", "alice@R", Ok("alice@R"));
        check("DEFAULT", "bob/h@R", Ok("bob/h@R"));
        check("DEFAULT", "bob", Ok("bob"));
        check("DEFAULT", "a/b/c", Ok("a/b/c"));
        let id = |host, realm, name| IdRules::new("DEFAULT", "R", host, realm).unwrap().id(name);
        assert_eq!(id(true, false, "bob/h@R"), Ok("bob@R".to_owned()));
        assert_eq!(id(false, true, "bob/h@R"), Ok("bob/h".to_owned()));
        assert_eq!(id(true, true, "bob/h@R"), Ok("bob".to_owned()));
    }

    #[test]
    fn names_without_a_rule_are_refused() {
        let no_rule = Err("No rules applied to this name");
        check("DEFAULT", "al@FOO", no_rule);
        check("", "al@R", no_rule);
        check("RULE:[1:$1](bob)", "al@R", no_rule);
        check("RULE:[2:$1]", "al@R", no_rule);
        for name in ["a@b@c", "a/b/c@R", "a@b/c", "@@"] {
            check("DEFAULT", name, Err("Malformed Kerberos name"));
        }
        check("RULE:[1:$1@$0]", "al@R", Err("Non-simple name after auth_to_local rule"));
    }

    #[test]
    fn first_rule_for_a_name_counts() {
        check("RULE:[1:$1](alice)s/alice/ali/ DEFAULT", "alice@R", Ok("ali@R"));
        check("RULE:[1:$1](alice)s/alice/ali/DEFAULT", "alicea@R", Ok("alicea@R"));
        check("RULE:[2:$1.$2](.*)", "a/b@X", Ok("a.b/b@X"));
        check("RULE:[1:$1@$0](.*@X)s/@.*//", "a@X", Ok("a@X"));
        check("RULE:[1:$1]s/a/b/", "aaa@X", Ok("baa@X"));
        check("RULE:[1:$1]s/a/b/g", "aaa@X", Ok("bbb@X"));
        check(r"RULE:[1:$1]s/(.)(.)/$2$1\$1/", "ab@X", Ok("ba$1@X"));
        check("RULE:[1:$1]s/(?<first>.)(.)/$20${first}/", "ab@X", Ok("b0a@X"));
        check("RULE:[1:$1]s/.*/x/g", "ab@X", Ok("xx@X"));
        check("RULE:[1:$1]s/x*/-/g", "aé@X", Ok("-a-é-@X"));
    }

    #[test]
    fn malformed_rules_are_named() {
        let check = |rules: &str| {
            let error = IdRules::new(rules, "", false, false).unwrap_err().to_string();
            let start = "security.auth_to_local: Invalid rule: ";
            assert!(error.starts_with(start), "{rules}: {error}");
        };
        for rules in ["default", "RULE:[:$1]", "RULE:[1:$]", "RULE:[1:$2]", "DEFAULT x"] {
            check(rules);
        }
        for rules in ["RULE:[1:$1](a", "RULE:[1:$1]([)", "RULE:[1:$1]s/a/$1/", "RULE:[1:$1]s/a/b"] {
            check(rules);
        }
    }
}
