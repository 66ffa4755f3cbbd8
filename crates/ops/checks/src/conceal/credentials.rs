//! Recognizes credentials in plain text, by their format or by the name of their setting.
//!
//! A false alarm costs more trust than a miss, so references, paths and switches never count. No
//! function returns a part of a value.

/// Tokens with a known format: the prefix, the least number of characters after it, and the name.
const TOKENS: &[(&str, usize, &str)] = &[
    ("AGE-SECRET-KEY-1", 58, "an age key"),
    ("ghp_", 36, "a GitHub token"),
    ("gho_", 36, "a GitHub token"),
    ("ghs_", 36, "a GitHub token"),
    ("github_pat_", 40, "a GitHub token"),
    ("glpat-", 20, "a GitLab token"),
    ("xoxb-", 24, "a Slack token"),
    ("xoxp-", 24, "a Slack token"),
    ("sk_live_", 24, "a Stripe key"),
];

/// Endings of names, in lower case and without separators. `secret` alone is missing, since
/// `TLS_SECRET` and the like hold the name of a Secret.
const ENDINGS: &[&str] = &[
    "password",
    "passwd",
    "passphrase",
    "token",
    "apikey",
    "secretkey",
    "secretaccesskey",
    "privatekey",
    "encryptionkey",
    "clientsecret",
    "jwtsecret",
    "appsecret",
    "apisecret",
    "cookiesecret",
    "sessionsecret",
];

const SWITCHES: &[&str] = &[
    "true", "false", "yes", "no", "on", "off", "none", "null", "enabled", "disabled", "required",
    "optional",
];

/// Beginnings of paths, and of references that a program resolves later.
const REFERENCES: &[&str] =
    &["/", "./", "~", "%", "@", "*", "!", "vault:", "file:", "env:", "arn:", "ENC["];

/// Files whose lines are settings. In a script or a dashboard, `token = other` is no credential.
const SETTINGS_FILES: &[&str] =
    &["cfg", "cnf", "conf", "env", "ini", "json", "properties", "toml", "yaml", "yml"];

/// The kind of credential that a setting holds, as a noun phrase.
pub fn in_setting(name: &str, value: &str) -> Option<&'static str> {
    by_format(value).or_else(|| by_name(name, value))
}

/// The first credential in a value of a ConfigMap, with its line if the value has several.
pub fn in_entry(key: &str, value: &str) -> Option<(&'static str, Option<usize>)> {
    let is_settings = key.rsplit_once('.').is_some_and(|(_, it)| SETTINGS_FILES.contains(&it));
    let in_line = |line: &str| {
        let named = || {
            let (name, value) = line.trim_start_matches([' ', '\t', '-']).split_once([':', '='])?;
            let name = name.trim().trim_matches('"');
            let is_name = name.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it));
            by_name(name, value.trim().trim_end_matches(',').trim_matches(['"', '\'']))
                .filter(|_| is_name)
        };
        by_format(line).or_else(|| is_settings.then(named).flatten())
    };
    if !value.trim().contains('\n') {
        return Some((by_name(key, value.trim()).or_else(|| in_line(value))?, None));
    }
    value.lines().zip(1..).find_map(|(line, number)| Some((in_line(line)?, Some(number))))
}

fn by_format(text: &str) -> Option<&'static str> {
    if text.contains("-----BEGIN ") && text.contains("PRIVATE KEY-----") {
        return Some("a private key");
    }
    if text.split("://").skip(1).any(has_password) {
        return Some("a URL with a password");
    }
    let mut words = text.split(|it: char| !it.is_ascii_alphanumeric() && it != '_' && it != '-');
    words.find_map(|word| {
        let fits =
            |prefix, least| word.strip_prefix(prefix).is_some_and(|rest: &str| rest.len() >= least);
        TOKENS.iter().find(|(prefix, least, _)| fits(*prefix, *least)).map(|(_, _, name)| *name)
    })
}

/// Whether the text after a URL's scheme begins with `user:password@`.
fn has_password(rest: &str) -> bool {
    let authority = rest.split(['/', '?', '#', ' ', '"', '\n']).next().unwrap_or_default();
    let login = authority.rsplit_once('@').and_then(|(login, _)| login.split_once(':'));
    login.is_some_and(|(_, password)| is_literal(password))
}

fn by_name(name: &str, value: &str) -> Option<&'static str> {
    let letters: String = name.chars().filter(char::is_ascii_alphanumeric).collect();
    let letters = letters.to_ascii_lowercase();
    let named = ENDINGS.iter().any(|it| letters.ends_with(it));
    (named && is_literal(value) && !value.contains("://")).then_some("a password or key")
}

/// Whether the value could be the credential itself.
fn is_literal(value: &str) -> bool {
    value.len() >= 4
        && !value.starts_with('$')
        && !value.contains(|it: char| it.is_whitespace() || "{}()<>[]".contains(it))
        && !REFERENCES.iter().any(|it| value.starts_with(it))
        && !SWITCHES.iter().any(|it| value.eq_ignore_ascii_case(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_found_by_name_or_format() {
        let github = format!("ghp_{}", "a".repeat(36));
        for (name, value, expected) in [
            ("DB_PASSWORD", "hunter2", "a password or key"),
            ("spring.datasource.password", "hunter2", "a password or key"),
            ("AWS_SECRET_ACCESS_KEY", "abc/def+123", "a password or key"),
            ("clientSecret", "abcdef", "a password or key"),
            ("DSN", "postgres://app:hunter2@db/shop", "a URL with a password"),
            ("ANY", &github, "a GitHub token"),
            ("ANY", "-----BEGIN EC PRIVATE KEY-----\nabc", "a private key"),
        ] {
            assert_eq!(in_setting(name, value), Some(expected), "{name}");
        }
    }

    #[test]
    fn references_paths_and_switches_are_no_credentials() {
        for (name, value) in [
            ("DB_PASSWORD", ""),
            ("DB_PASSWORD", "$(FROM_SECRET)"),
            ("DB_PASSWORD", "vault:secret/db#password"),
            ("DB_PASSWORD_FILE", "password.txt"),
            ("ALLOW_EMPTY_PASSWORD", "True"),
            ("TOKEN", "/var/run/secrets/token"),
            ("TOKEN_TTL", "3600"),
            ("TLS_SECRET", "shop-tls"),
            ("DSN", "postgres://app:$(PASSWORD)@db/shop"),
            ("DSN", "https://example.com:8443/users/a@example.com"),
            ("IMAGE", "oci://registry:5000/app@sha256:abcd"),
        ] {
            assert_eq!(in_setting(name, value), None, "{name}={value}");
        }
    }

    #[test]
    fn only_files_of_settings_are_searched_by_name() {
        let yaml = "db:\n  # password: example\n  password: \"hunter2\"\n";
        assert_eq!(in_entry("app.yaml", yaml), Some(("a password or key", Some(3))));
        assert_eq!(in_entry("run.py", "import os\ntoken = other\n"), None);
        assert_eq!(in_entry("password", "hunter2\n"), Some(("a password or key", None)));
    }
}
