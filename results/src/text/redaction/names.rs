//! Decides by its name whether a variable, an option or a field holds a secret.

/// A name that contains one of these holds a secret.
const PARTS: [&str; 7] = ["password", "passwd", "passphrase", "pwd", "secret", "token", "apikey"];

/// So does a name whose last word is one of these, or ends in `pass`.
const LAST_WORDS: [&str; 6] = ["pw", "rootpw", "credential", "credentials", "creds", "masterauth"];
const OTHER_PASSES: [&str; 4] = ["bypass", "compass", "askpass", "proxypass"];

/// The kinds of key that are always secret, and those that never are.
const SECRET_KEYS: [&str; 8] =
    ["access", "private", "signing", "encryption", "master", "license", "account", "auth"];
const OTHER_KEYS: [&str; 22] = [
    "partition",
    "sort",
    "range",
    "hash",
    "primary",
    "foreign",
    "unique",
    "index",
    "shard",
    "routing",
    "row",
    "object",
    "item",
    "cache",
    "idempotency",
    "start",
    "end",
    "first",
    "last",
    "evaluated",
    "public",
    "hot",
];

/// The last words of names whose values are secret unless they are short or name a method, as in `AUTH=trust`.
const DOUBTFUL: [&str; 4] = ["auth", "authorization", "webhook", "pat"];
const METHODS: [&str; 7] =
    ["password", "scram-sha-256", "disabled", "enabled", "required", "kerberos", "default"];

/// Last words that only say which secret it is, or how it is encoded, as in `STRIPE_KEY_LIVE`.
const VARIANTS: [&str; 13] = [
    "json",
    "b64",
    "base64",
    "hex",
    "value",
    "url",
    "prod",
    "production",
    "live",
    "test",
    "dev",
    "staging",
    "old",
];

/// Last words that make a name a setting about a secret, as in `password_encryption`.
const SETTINGS: [&str; 18] = [
    "host",
    "port",
    "region",
    "endpoint",
    "dir",
    "directory",
    "path",
    "name",
    "mode",
    "type",
    "method",
    "encryption",
    "policy",
    "stdin",
    "prompt",
    "timeout",
    "window",
    "ttl",
];

/// The words that make a number a limit or a switch, as in `--max-tokens 100` and `ALLOW_EMPTY_PASSWORD=1`.
const NUMERIC: [&str; 11] =
    ["max", "min", "num", "count", "length", "tokens", "allow", "use", "enable", "skip", "random"];

const SWITCHES: [&str; 9] = ["", "true", "false", "yes", "no", "on", "off", "none", "null"];

/// A value with such an ending only says where a secret is.
const FILE_ENDINGS: [&str; 6] = [".json", ".pem", ".key", ".crt", ".p12", ".jks"];

/// The least length of a secret whose name is doubtful.
const DOUBTFUL_CHARS_MIN: usize = 6;

#[derive(PartialEq, Eq)]
enum Meaning {
    Secret,
    /// The value decides, as for `STRIPE_KEY` and `LOCK_KEY`.
    Doubtful,
    Other,
}

/// The words of `DB_PASS`, `--db-pass` or `dbPass`, in lower case.
fn words(name: &str) -> Vec<String> {
    let mut spaced = String::with_capacity(name.len());
    let mut follows_lower_case = false;
    for c in name.chars() {
        if follows_lower_case && c.is_ascii_uppercase() {
            spaced.push(' ');
        }
        follows_lower_case = c.is_ascii_lowercase();
        spaced.push(if c.is_alphanumeric() { c.to_ascii_lowercase() } else { ' ' });
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

fn meaning(name: &str) -> Meaning {
    let words = words(name);
    let mut words: Vec<&str> = words.iter().map(String::as_str).collect();
    let joined = words.concat();
    let is_setting = words.last().is_some_and(|last| SETTINGS.contains(last) || last.ends_with("file"));
    if is_setting || words.first() == Some(&"no") || matches!(joined.as_str(), "pwd" | "oldpwd") {
        return Meaning::Other;
    }
    if PARTS.iter().any(|part| joined.contains(part)) {
        return Meaning::Secret;
    }

    while words.pop_if(|last| VARIANTS.contains(last) || last.parse::<u32>().is_ok()).is_some() {}
    let joined = words.concat();
    let is_kind = |kinds: &[&str]| {
        joined.strip_suffix("key").is_some_and(|kind| kinds.iter().any(|known| kind.ends_with(known)))
    };
    match words[..] {
        [.., last] if LAST_WORDS.contains(&last) || is_kind(&SECRET_KEYS) => Meaning::Secret,
        [.., last] if last.ends_with("pass") && !OTHER_PASSES.iter().any(|other| joined.ends_with(other)) => {
            Meaning::Secret
        }
        [.., kind, "key"] if !OTHER_KEYS.contains(&kind) => Meaning::Doubtful,
        [.., last] if DOUBTFUL.contains(&last) => Meaning::Doubtful,
        _ => Meaning::Other,
    }
}

/// Whether the name alone shows that its value is a secret.
pub(crate) fn is_secret_name(name: &str) -> bool {
    meaning(name) == Meaning::Secret
}

/// Whether some value would be a secret under this name.
pub(super) fn may_name_secret(name: &str) -> bool {
    meaning(name) != Meaning::Other
}

/// Whether `value` is a secret if a variable, an option or a field of this name has it.
#[must_use]
pub fn holds_secret(name: &str, value: &str) -> bool {
    let is_among = |values: &[&str]| values.iter().any(|known| known.eq_ignore_ascii_case(value));
    let is_possible = match meaning(name) {
        Meaning::Secret => true,
        Meaning::Doubtful => {
            let is_unusual = value.len() >= DOUBTFUL_CHARS_MIN || super::rarity::is_distinctive(value);
            is_unusual && !is_among(&METHODS)
        }
        Meaning::Other => false,
    };
    let is_limit =
        || value.parse::<u32>().is_ok() && words(name).iter().any(|word| NUMERIC.contains(&&**word));
    let is_file = || !value.contains("://") && FILE_ENDINGS.iter().any(|ending| value.ends_with(ending));
    // A URL with only a host and a port says where a service is.
    let is_origin = || {
        let address = value.strip_prefix("http://").or(value.strip_prefix("https://"));
        address.is_some_and(|address| !address.trim_end_matches('/').contains(['/', '@', '?', '#']))
    };
    is_possible && !is_among(&SWITCHES) && !is_limit() && !is_file() && !is_origin()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holds(assignment: &str) -> bool {
        let (name, value) = assignment.split_once('=').unwrap();
        holds_secret(name, value)
    }

    #[test]
    fn usual_names_hold_secrets() {
        let secrets = "DB_PASS=1 PGPASSWORD=ok dbPass=test --requirepass=x SSHPASS=x DB_PW=x DB_PASS_PROD=x --passphrase=x \
            STRIPE_KEY=sk_live_4eC39 STRIPE_KEY_2=Xk9#p stripeKey=abcdefgh --api-key=x MINIO_ACCESS_KEY=x AccountKey=x \
            GOOGLE_CREDENTIALS={} GOOGLE_CREDENTIALS_B64=e30 REDISCLI_AUTH=hunter2 GITHUB_PAT=ghp_abcdef --token=100 \
            SLACK_WEBHOOK_URL=https://hooks.example/T0 SECRET_KEY_BASE=x";
        for assignment in secrets.split_whitespace() {
            assert!(holds(assignment), "{assignment}");
        }
    }

    #[test]
    fn similar_names_and_plain_settings_hold_none() {
        let others = "PWD=/home PASSWORD_FILE=secrets/db SECRET_NAME=backend password_encryption=md5 --no-password=db \
            PARTITION_KEY=customer_id CACHE_KEY=linux-x64 ExclusiveStartKey=abcdefgh key=growler_3fa1 LOCK_KEY=k1 \
            --keys=1000000 KEYSPACE=accounts MONKEY=bananas --tls-key=server.key GOOGLE_APPLICATION_CREDENTIALS=ci.json \
            AWS_ACCESS_KEY_ID=AKIAEXAMPLE BYPASS=caches GIT_ASKPASS=helper PASSES=3 --auth=trust --auth=scram-sha-256 \
            AUTHOR=somebody TOKENIZERS_PARALLELISM=false ALLOW_EMPTY_PASSWORD=1 NUM_TOKENS=16 --max-tokens=100 PASSWORD= \
            AWS_ENDPOINT_URL_SECRETS_MANAGER=http://127.0.0.1:4566 SECRETS_REGION=us-east-1 TOKEN_HOST=127.0.0.1";
        for assignment in others.split_whitespace() {
            assert!(!holds(assignment), "{assignment}");
        }
    }
}
