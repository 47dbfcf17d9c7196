//! Infers what `test.json` may not record about secrets.

use super::TestFile;
use crate::text::secrets::REDACTED;

impl TestFile {
    /// Whether the nodes' logs may contain secrets. If the file does not say, any run with a cluster file counts: its nodes may
    /// have inherited any secret.
    pub(in crate::files) fn has_unsafe_logs(&self) -> bool {
        let had_cluster_file = self.options.get("cluster").is_some_and(|file| !file.is_null());
        self.logs_may_hold_secrets.unwrap_or(had_cluster_file)
    }

    /// The options that held a secret, which was not stored. A `--var` is `var.NAME`.
    #[must_use]
    pub fn redacted_options(&self) -> Vec<String> {
        let mut names = self.values_of("redacted");
        // That list may be absent, but the command still shows the placeholder.
        let after_flag = self.command.windows(2).filter(|pair| pair[0] == "--client").map(|pair| &*pair[1]);
        let joined = self.command.iter().filter_map(|word| word.strip_prefix("--client="));
        if after_flag.chain(joined).any(|client| client.contains(REDACTED)) {
            names.push("client".to_owned());
        }
        names
    }
}
